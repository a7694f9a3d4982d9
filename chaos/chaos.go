// Package chaos runs experiments against a Postern cluster and judges them: it puts the
// cluster under load, breaks it as an experiment says, checks every guarantee in what
// the clients saw, and explains the run on one page.
//
// An experiment is always a file, also one that was drawn by a seed (Random, Pairs), so
// each run can be repeated, changed and shortened (Shrink). The parts are packages of
// their own: experiment and runner for the format of Chaos Toolkit, load and lab for the
// clients and the cluster, history, check and report for what came out.
package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/chaos/report"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/deploy/processes"
)

// Config of a run.
type Config struct {
	Experiment *experiment.Experiment
	Variables  map[string]any
	// Cluster is the folder of a running cluster; see Throwaway for another one.
	Cluster string
	// Out is the folder of the results, which must not exist.
	Out string
	// Rate is how many operations each client of the load begins in a second; 0 is without
	// a load, and so without verdicts on most guarantees.
	Rate float64
	Seed uint64
	// Replay starts a node again at the end, to compare the state that it gets from its disk
	// with that of the others.
	Replay bool
	// Judged changes how the run is judged.
	Judged verdict.Config
	// Command repeats the run.
	Command string
	// Binary is the postern command, which makes programs clients in a VPC; "" is this program.
	Binary string
	Watch  func(phase runner.Phase, r *runner.Run, ended bool)
	// Begun, if set, is called when the folder of the results is there.
	Begun func() error
	// Judging, if set, is called when the history has ended. The search for an order of its
	// operations can take a minute.
	Judging func()
	// Now, if set, is called every second.
	Now func(Now)
}

// The files of a run, in its folder.
const (
	historyFile  = "history.jsonl"
	journalFile  = "journal.json"
	verdictsFile = "verdicts.json"
	ReportFile   = "report.html"
)

// Bounds are those by which guarantees are judged (docs/chaos.md).
var Bounds = check.Config{Converges: 30 * time.Second, Brief: verdict.Brief}

// warmUp is how long the load runs before the first activity.
const warmUp = time.Second

// Result of a run. The outcome is made of the others, and all that people and programs are told
// is made of it.
type Result struct {
	Journal  *runner.Journal
	Verdicts []check.Verdict
	Outcome  verdict.Outcome
}

// Judge returns the result of a run whose history has ended.
func Judge(e *experiment.Experiment, journal *runner.Journal, judges *check.Checkers, cfg verdict.Config) *Result {
	r := &Result{Journal: journal, Verdicts: judges.Verdicts()}
	cfg.Warnings = judges.Warnings()
	r.Outcome = verdict.Of(e, journal, r.Verdicts, cfg)
	// Chaos Toolkit's tools know no outcome. They take a run for good that completed and did not deviate.
	if r.Outcome.ExitCode != 0 && journal.Status == runner.Completed && !journal.Deviated {
		journal.Status = runner.Failed
	}
	return r
}

// Failed reports whether anything speaks against the system.
func (r *Result) Failed() bool { return r.Outcome.ExitCode == 1 }

// system is the cluster of an experiment, as its activities see it.
type system struct {
	*lab.Lab
	judges *check.Checkers
	calls  *calls.Tally
	record *history.Recorder
}

// Calls implements runner.Cluster.
func (s system) Calls(of string) calls.Stats { return s.calls.Of(of, s.record.Waiting()...) }

// Holds implements runner.Cluster.
func (s system) Holds(_ context.Context, guarantee int) (bool, any, error) {
	v := s.judges.Verdict(guarantee)
	return v.Result != check.Violated, v, nil
}

// Run runs an experiment. An error means that it could not run, or that its results could
// not be written; what is wrong with the system is in the Result.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	if cfg.Binary == "" {
		self, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("find the postern binary: %w", err)
		}
		cfg.Binary = self
	}
	if err := os.Mkdir(cfg.Out, 0o700); err != nil {
		return nil, fmt.Errorf("folder of the results: %w", err)
	}
	if cfg.Begun != nil {
		if err := cfg.Begun(); err != nil {
			return nil, err
		}
	}
	judges := check.New(Bounds)
	shown := &live{cfg: cfg}
	record, err := history.Create(filepath.Join(cfg.Out, historyFile), func(l history.Line) { judges.Add(l); shown.add(l) })
	if err != nil {
		return nil, err
	}
	cluster, err := lab.Open(cfg.Cluster, record)
	if err == nil {
		shown.record = record
		shown.cluster, err = processes.Find(cfg.Cluster)
	}
	if err != nil {
		return nil, errors.Join(err, record.Close())
	}
	asked, ask := context.WithCancelCause(ctx)
	defer ask(nil)
	stop := shown.follow(ctx, ask)
	defer stop()
	journal, err := run(ctx, asked, cfg, system{cluster, judges, &shown.calls, record}, shown)
	if err := errors.Join(err, record.Close()); err != nil {
		return nil, err
	}
	if cfg.Judging != nil {
		cfg.Judging()
	}
	result := Judge(cfg.Experiment, journal, judges, cfg.Judged)
	stop()
	shown.end(ctx, result)
	page := shown.input()
	page.Logs = cluster.Logs()
	return result, result.Write(cfg.Out, page)
}

// run runs the experiment. asked ends with ctx, or when somebody asks the experiment to stop.
func run(ctx, asked context.Context, cfg Config, s system, shown *live) (*runner.Journal, error) {
	began := time.Now()
	following, stop := context.WithCancel(asked)
	defer stop()
	go s.Follow(following)
	var clients *load.Load
	loaded := make(chan error, 1)
	if cfg.Rate > 0 {
		roots, err := s.Roots()
		if err != nil {
			return nil, err
		}
		if clients, err = load.New(ctx, load.Config{Record: shown.record, Members: s.Members, Roots: roots, EdgePort: s.EdgePort(), Rate: cfg.Rate, Seed: cfg.Seed, Shared: !cfg.Replay}); err != nil {
			return nil, err
		}
		go func() {
			err := clients.Run(following)
			if err != nil {
				stop() // without its history, the run proves nothing
			}
			loaded <- err
		}()
		select {
		case <-ctx.Done():
		case <-time.After(warmUp):
		}
	}
	journal, err := runner.Execute(following, runner.Config{
		Experiment: cfg.Experiment, Variables: cfg.Variables, Cluster: s, Watch: cfg.Watch, Changed: shown.changed, Inside: s.Inside(cfg.Binary), Environment: s.Environment(cfg.Binary),
	})
	stop()
	if clients != nil {
		if failed := <-loaded; failed != nil || err != nil {
			return nil, errors.Join(err, failed)
		}
		// A run that ended at the first deviation has shown what it is for.
		if stopped := journal.Deviated && cfg.Experiment.Runtime.FailFast || journal.Stopped != nil; asked.Err() == nil && !stopped {
			lastQuestions(asked, cfg, s, clients, journal)
		}
	}
	if journal != nil && ctx.Err() == nil { // an interrupted terminal interrupts the cluster, too
		journal.Programs = append(journal.Programs, s.Crashed(ctx, began)...)
	}
	if journal != nil && asked.Err() != nil { // perhaps after the last step
		journal.Status = runner.Interrupted
		errors.As(context.Cause(asked), &journal.StoppedBy)
	}
	return journal, err
}

// asker is a load whose clients have ended.
type asker interface {
	Settle(ctx context.Context, atMost time.Duration, edgesOnly bool)
	Compare(ctx context.Context)
	List(ctx context.Context) error
}

// lastQuestions records what the cluster has come to. A cluster that does not answer any more still
// gets its verdict, which has that among the failures.
func lastQuestions(ctx context.Context, cfg Config, s interface{ Replay(context.Context) error }, clients asker, journal *runner.Journal) {
	clients.Settle(ctx, 2*Bounds.Converges, DelaysNames(cfg.Experiment))
	if cfg.Replay {
		// If it does not start in time, the run still proves what it has shown.
		if s.Replay(ctx) == nil {
			clients.Compare(ctx)
		}
	}
	if err := clients.List(ctx); err != nil && ctx.Err() == nil {
		journal.Programs = append(journal.Programs, runner.Crashed("the control plane", time.Now(), "no node answered at the end: "+err.Error()))
	}
}

// CreateHistory creates the file of the history in the folder of a run.
func CreateHistory(out string) (*os.File, error) {
	return os.OpenFile(filepath.Join(out, historyFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// Write writes the journal, the verdicts and the report into the folder that has the
// history. page lacks what the result has.
func (r *Result) Write(out string, page report.Input) error {
	journal := struct {
		*runner.Journal
		Outcome verdict.Outcome `json:"outcome"`
	}{r.Journal, r.Outcome}
	for name, value := range map[string]any{journalFile: journal, verdictsFile: r.Verdicts} {
		text, err := json.MarshalIndent(value, "", "  ")
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := os.WriteFile(filepath.Join(out, name), append(text, '\n'), 0o600); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(filepath.Join(out, ReportFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	page.Journal, page.Verdicts, page.Outcome = r.Journal, r.Verdicts, r.Outcome
	page.Lines = func() iter.Seq2[history.Line, error] { return history.File(filepath.Join(out, historyFile)) }
	return errors.Join(report.Write(file, page), file.Close())
}

// DelaysNames reports whether an experiment has a fault after which nobody waits for DNS servers.
func DelaysNames(e *experiment.Experiment) bool {
	return slices.ContainsFunc(slices.Concat(e.Method, e.Rollbacks), func(a *experiment.Activity) bool {
		p := a.Provider.Postern
		return p != nil && check.DelaysNames(p.Fault, p.For)
	})
}

// staleness is the bound of the second edge of a cluster for one run. The first one has none.
const staleness = 2 * time.Second

// Throwaway starts a cluster for one run, in a folder that end removes. It ends with this
// process, whatever becomes of that. progress gets its log.
func Throwaway(ctx context.Context, binary, dir string, layout processes.Layout, progress func(processes.Progress)) (end func() error, err error) {
	layout.FreePorts, layout.MaxStaleness, layout.Settings = true, []time.Duration{0, staleness}, load.Settings()
	supervisor, err := processes.NewSupervisor(processes.SupervisorConfig{Binary: binary, Dir: dir, Layout: layout})
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- supervisor.Run(running, func(p processes.Progress) {
			if progress != nil {
				progress(p)
			}
			if p.Addresses != nil {
				close(ready)
			}
		})
	}()
	end = func() error {
		stop()
		return errors.Join(<-ended, os.RemoveAll(dir))
	}
	select {
	case <-ready:
		return end, nil
	case err := <-ended:
		stop()
		return nil, errors.Join(err, os.RemoveAll(dir))
	case <-ctx.Done():
		return nil, errors.Join(context.Cause(ctx), end())
	}
}

// Copy writes the text of an experiment beside its results, so that a folder has all that
// a repetition needs.
func Copy(out string, text []byte) error {
	return os.WriteFile(filepath.Join(out, "experiment.yaml"), text, 0o600)
}
