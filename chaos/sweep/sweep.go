// Package sweep finds the single failures that a deployed application does not survive.
//
// A sweep derives the failures from what the request depends on, and writes an ordinary experiment for each. Package
// chaos runs and judges the experiments, so a row and its saved experiment always have the same result.
package sweep

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// Config configures a sweep.
type Config struct {
	Application *application.Application
	// Only selects kinds of failure. If it is empty, all are tried.
	Only []fault.Kind
	// MaxRecovery is the longest acceptable recovery time, on the DNS clock.
	MaxRecovery time.Duration
	// Out is the results directory, which must not exist yet.
	Out string
	// Begin is called before each failure, with its number and the total, and End is called after it.
	Begin func(f fault.Fault, n, total int)
	End   func(Row)
}

// Run tries each failure in turn, and writes the report. If ctx ends, the remaining failures are inconclusive.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	if err := os.Mkdir(cfg.Out, 0o700); err != nil {
		return nil, fmt.Errorf("directory of the results: %w", err)
	}
	app := cfg.Application
	client := app.Client()
	failures := slices.DeleteFunc(failuresOf(app.Survey()), func(f fault.Fault) bool {
		return len(cfg.Only) > 0 && !slices.Contains(cfg.Only, f.Kind)
	})
	// A query can contain a secret, and results are meant to be shared.
	url, _, _ := strings.Cut(client.URL, "?")
	result := &Result{
		From:     client.From,
		Request:  client.Method + " " + url,
		DNSSpeed: app.DNSSpeed(),
		Rows:     []Row{},
		Report:   filepath.Join(cfg.Out, chaos.ReportFile),
	}
	var stopped error
	for i, f := range failures {
		cfg.Begin(f, i+1, len(failures))
		row := Row{Fault: f.String(), Kind: f.Kind, Verdict: Inconclusive}
		switch {
		case application.RemovesClient(app.Survey(), f):
			row.Verdict = RemovesCaller
			row.Cause = "the failure removes the caller itself, so it proves nothing"
			if weakness := onlyBesideCaller(app.Survey()); weakness != "" && f.Kind == fault.Zone {
				row.Verdict = Inconclusive
				row.Cause += ", but " + weakness + "; call from another zone with --subnet"
			}
		case stopped != nil || ctx.Err() != nil:
			row.Cause = "the sweep stopped before this failure"
		default:
			if stopped = cfg.try(ctx, f, i+1, &row); stopped != nil {
				row.Cause = stopped.Error()
			}
		}
		result.Rows = append(result.Rows, row)
		cfg.End(row)
	}
	result.Evidence = evidenceOf(result.Rows, cfg.Only, cfg.MaxRecovery)
	for _, text := range app.NotCovered() {
		result.Evidence.Exclude("%s", text)
	}
	return result, result.write(cfg.Out)
}

// try runs the experiment for the failure with a number, and completes its row.
func (cfg Config) try(ctx context.Context, f fault.Fault, n int, row *Row) error {
	text, err := experimentFor(f, cfg.Application.Client(), cfg.MaxRecovery)
	if err != nil {
		return err
	}
	e, problems := experiment.Parse(text)
	if len(problems) > 0 {
		return fmt.Errorf("the generated experiment is invalid: %w", problems[0])
	}
	// The name in an ARN follows the last colon or slash.
	name := f.On[0][strings.LastIndexAny(f.On[0], ":/")+1:]
	out := filepath.Join(cfg.Out, fmt.Sprintf("%02d-%s-%s", n, f.Kind, name))
	row.Experiment = filepath.Join(out, chaos.ExperimentFile)
	run, err := chaos.RunOnApplication(ctx, cfg.Application, chaos.Config{
		Experiment: e,
		Out:        out,
		Command:    "postern chaos run " + row.Experiment,
		Begun:      func() error { return chaos.SaveExperiment(out, text) },
	})
	if err != nil {
		return err
	}
	row.Recovery = run.Recovery
	switch run.Outcome.Evidence.Status() {
	case evidence.Observed:
		row.Verdict = Survived
		return nil
	case evidence.Failed:
		row.Verdict = NotSurvived
	}
	row.Cause = strings.TrimSuffix(run.Outcome.Sentence, ".")
	if ctx.Err() != nil {
		row.Cause = "the sweep was interrupted"
	}
	if run.Recovery != nil && run.Recovery.Cause != "" {
		row.Cause = run.Recovery.Cause
	}
	return nil
}
