// Package sweep finds the single failures that a deployed application does not survive.
//
// A sweep derives the failures from what the application depends on, and writes an ordinary experiment for each. Package
// chaos runs and judges the experiments, so a row and its saved experiment follow the same rules. A standby reveals its
// calls only while it serves, so an experiment can add failures to the list.
package sweep

import (
	"context"
	"errors"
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
	"github.com/posternhq/postern/internal/pattern"
)

// Config configures a sweep.
type Config struct {
	Application *application.Application
	// Only selects kinds of failure. If it is empty, all are tried.
	Only []fault.Kind
	// Accept holds the names of the failures that the user accepts. They are not tried.
	Accept []string
	// MaxRecovery is the longest acceptable recovery time, on the DNS clock.
	MaxRecovery time.Duration
	// Out is the results directory, which must not exist yet.
	Out string
	// Begin is called before each failure, with its number and the total so far, and End is called after it.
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
	// A query can contain a secret, and results are meant to be shared.
	url, _, _ := strings.Cut(app.URL(), "?")
	result := &Result{
		From:     client.From,
		Request:  client.Method + " " + url,
		DNSSpeed: app.DNSSpeed(),
		Rows:     []Row{},
		Report:   filepath.Join(cfg.Out, chaos.ReportFile),
	}
	var stopped error
	for left := cfg.failuresLeft(nil); len(left) > 0; left = cfg.failuresLeft(result.Rows) {
		f := left[0]
		n := len(result.Rows) + 1
		cfg.Begin(f.faultOn(f.name), n, len(result.Rows)+len(left))
		row := newRow(f)
		switch {
		case slices.Contains(cfg.Accept, row.Name):
			row.Verdict = Accepted
		case stopped != nil || ctx.Err() != nil:
			row.Cause = "the sweep stopped before this failure"
		default:
			if stopped = cfg.try(ctx, f, n, &row); stopped != nil {
				row.Cause = stopped.Error()
			}
			if ctx.Err() != nil && row.Verdict == Inconclusive && row.Recovery == nil {
				row.Cause = "the sweep was interrupted"
			}
		}
		result.Rows = append(result.Rows, row)
		cfg.End(row)
	}
	slices.SortFunc(result.Rows, func(a, b Row) int { return compareFailures(a.failure, b.failure) })
	result.Dependencies = append([]application.Dependency{}, app.Dependencies()...)
	result.ExternalCalls = append([]string{}, app.ExternalCalls()...)
	result.Evidence = evidenceOf(result.Rows, cfg.Only, cfg.MaxRecovery)
	var recoveries []*application.Recovery
	for _, row := range result.Rows {
		recoveries = append(recoveries, row.Recovery)
	}
	app.AddEvidence(&result.Evidence, recoveries...)
	return result, result.write(cfg.Out)
}

// failuresLeft returns the selected failures that have no row yet. The caller's zone comes last, because the client has
// to move for it.
func (cfg Config) failuresLeft(rows []Row) []failure {
	zone, region := cfg.Application.Location()
	left := slices.DeleteFunc(failuresOf(cfg.Application.Dependencies(), zone, region), func(f failure) bool {
		hasRow := slices.ContainsFunc(rows, func(r Row) bool { return r.failure == f })
		return hasRow || len(cfg.Only) > 0 && !slices.Contains(cfg.Only, f.kind)
	})
	if i := slices.Index(left, failure{fault.Zone, zone, zone}); i >= 0 {
		left = append(slices.Delete(left, i, i+1), failure{fault.Zone, zone, zone})
	}
	return left
}

// unsafeInFileName matches the characters of a name that some file system refuses, or that a shell needs quoted.
var unsafeInFileName = pattern.Lazy(`[^\pL\pN._-]+`)

// try runs the experiment for the failure with a number, and completes its row.
func (cfg Config) try(ctx context.Context, f failure, n int, row *Row) error {
	switch err := cfg.Application.PlaceClientFor(ctx, []fault.Fault{f.faultOn(f.id)}); {
	case errors.Is(err, application.ErrRemovesClient):
		row.Verdict = RemovesCaller
		row.Cause = err.Error()
		if weakness := onlyInZone(cfg.Application.Dependencies(), f.id); weakness != "" {
			row.Verdict = Inconclusive
			row.Cause = weakness + ", which was not tried, because " + row.Cause
		}
		return nil
	case errors.Is(err, application.ErrCannotMove):
		row.Cause = err.Error()
		return nil
	case err != nil:
		return err
	}
	text, err := experimentFor(f.faultOn(f.name), cfg.Application.Client(), cfg.MaxRecovery)
	if err != nil {
		return err
	}
	e, problems := experiment.Parse(text)
	if len(problems) > 0 {
		return fmt.Errorf("the generated experiment is invalid: %w", problems[0])
	}
	// The name in an ARN follows the last colon.
	name := unsafeInFileName().ReplaceAllString(f.name[strings.LastIndex(f.name, ":")+1:], "-")
	out := filepath.Join(cfg.Out, fmt.Sprintf("%02d-%s-%.64s", n, f.kind, name))
	row.Experiment = filepath.Join(out, chaos.ExperimentFile)
	run, err := chaos.RunOnApplication(ctx, cfg.Application, chaos.Config{
		Experiment: e,
		Out:        out,
		Command:    "postern chaos run " + row.Experiment,
		Begun:      func() error { return chaos.SaveExperiment(out, text, nil) },
	})
	if err != nil {
		return err
	}
	row.Recovery = run.Recovery
	// The doubts concern the whole application, so the sweep reports them once.
	switch (evidence.Result{Requirements: run.Outcome.Evidence.Requirements}).Status() {
	case evidence.Observed:
		row.Verdict = Survived
		return nil
	case evidence.Failed:
		row.Verdict = NotSurvived
	}
	row.Cause = strings.TrimSuffix(run.Outcome.Sentence, ".")
	if run.Recovery != nil && run.Recovery.Cause != "" {
		row.Cause = run.Recovery.Cause
	}
	return nil
}
