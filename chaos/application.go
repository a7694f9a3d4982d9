package chaos

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/report"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// RunOnApplication is like Run for an experiment with the probe `recovery: client`. It tests the user's application and not the cluster,
// so it sends no load of its own, and checks no guarantee.
func RunOnApplication(ctx context.Context, app *application.Application, cfg Config) (*Result, error) {
	var faults []fault.Fault
	for _, a := range cfg.Experiment.Activities() {
		if step := a.Provider.Postern; step != nil && step.Fault.IsTotalOutage() {
			faults = append(faults, step.Fault)
		}
	}
	if err := app.PlaceClientFor(ctx, faults); err != nil {
		return nil, err
	}
	if err := cfg.createResultsDirectory(); err != nil {
		return nil, err
	}
	trial, err := app.BeginTrial(ctx, filepath.Join(cfg.Out, historyFile))
	if err != nil {
		return nil, err
	}
	inside, environment := app.ProgramSettings()
	journal, err := runner.Execute(ctx, runner.Config{
		Experiment:      cfg.Experiment,
		Variables:       cfg.Variables,
		Cluster:         trial,
		MeasureRecovery: trial.MeasureRecovery,
		Watch:           cfg.Watch,
		Inside:          inside,
		Environment:     environment,
	})
	if err := errors.Join(err, trial.Close()); err != nil {
		return nil, err
	}
	cfg.Judged.AddEvidence = func(result *evidence.Result) { app.AddEvidence(result, trial.Recovery) }
	if trial.Recovery != nil {
		trial.Recovery.Cause = cfg.Experiment.MaskOf(cfg.Variables).Text(trial.Recovery.Cause)
	}
	result := newResult(cfg.Experiment, journal, []check.Verdict{}, cfg.Judged)
	result.Recovery = trial.Recovery
	measures := &measure.Set{Epoch: trial.Start()}
	for line, err := range HistoryIn(cfg.Out)() {
		if err != nil {
			return nil, err
		}
		measures.Add(line)
	}
	result.Summary = measures.Summary(journal.FaultSteps())
	return result, result.Write(cfg.Out, report.Input{
		Title:       cfg.Experiment.Title,
		Description: cfg.Experiment.Description,
		Start:       trial.Start(),
		Command:     cfg.Command,
		Recovery:    trial.Recovery,
		DNSSpeed:    app.DNSSpeed(),
	})
}
