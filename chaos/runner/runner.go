// Package runner runs chaos experiments: it checks the hypothesis, runs the method, rolls back, checks
// again, and records everything in a journal.
//
// However a run ends, the runner ends every fault and stops every program that it started. The caller's
// Cluster implements the provider "postern".
package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

// Cluster is the interface through which activities with the provider type "postern" control a cluster.
type Cluster interface {
	// InjectFault injects a fault for the given duration, or until EndAllFaults if the duration is 0.
	InjectFault(ctx context.Context, f fault.Fault, lasts time.Duration) (*Injection, error)
	// ControlProcesses applies an operation such as kill or transfer to members, and returns their names.
	ControlProcesses(ctx context.Context, operation string, on fault.Targets) ([]string, error)
	// EndAllFaults ends all faults of this run, and returns once they are gone.
	EndAllFaults(ctx context.Context) error
}

// Observer answers the probes with the provider type "postern".
type Observer interface {
	// GuaranteeHolds reports whether a guarantee has held so far, and returns the evidence.
	GuaranteeHolds(ctx context.Context, guarantee int) (holds bool, evidence any, err error)
	// CallStats returns the statistics of the requests to a process or a role so far, including the requests in flight.
	CallStats(of string, in calls.Window) calls.Stats
}

// Config configures a run.
type Config struct {
	Experiment *experiment.Experiment
	// Variables take precedence over the configuration and the secrets.
	Variables map[string]any
	// Cluster, Observer and Measures may be nil if no activity needs them.
	Cluster  Cluster
	Observer Observer
	Measures *measure.Set
	// HasLoad is true if the built-in load runs, without which staleness cannot be measured.
	HasLoad bool
	// Associate makes an association, and returns its delay at each name server and client. It is nil without load.
	Associate func(context.Context) (map[string]measure.Arrival, error)
	// WatchTraffic, if set, records the user's requests until stop is called. The runner calls it once the configuration
	// is complete, so that requests which only prepare the experiment do not count.
	WatchTraffic func(ctx context.Context) (stop func())
	// StartClient, if set, starts the experiment's client after the programs that it may need, and waits for its first successes.
	StartClient func(context.Context, experiment.Client) (stop func(*Journal), err error)
	// MeasureRecovery answers the recovery probes. It is nil if the experiment has no client.
	MeasureRecovery func(ctx context.Context, bound time.Duration) (time.Duration, error)
	// AwaitRecovery, if set, waits until restarted processes are ready. It does not wait while a fault is in force.
	AwaitRecovery func(ctx context.Context) error
	// BeginCleanUp, if set, is called when no more checks follow: after the method's last check, and again before the
	// rollbacks.
	BeginCleanUp func(ctx context.Context)
	// Environment is the environment of programs. If it is nil, they inherit this process's environment.
	Environment []string
	// Inside is used by activities that run in a VPC.
	Inside VPCAccess
	// Watch, if set, is called when an activity begins and when it ends.
	Watch func(phase Phase, r *Run, ended bool)
	// Changed, if set, is called with the journal after each addition.
	Changed func(Journal)
	// Sched schedules the run. If it is nil, the run uses goroutines and real time, which programs and HTTP
	// requests require.
	Sched sched.Scheduler
}

// Phase is a part of a run.
type Phase string

// These are the phases of a run.
const (
	PhasePrograms Phase = "programs"
	// PhaseReady waits for the experiment's programs to start.
	PhaseReady     Phase = "ready"
	PhaseBefore    Phase = "before"
	PhaseMethod    Phase = "method"
	PhaseDuring    Phase = "during"
	PhaseAfter     Phase = "after"
	PhaseRollbacks Phase = "rollbacks"
	PhaseRecovered Phase = "recovered"
)

// cleanupTimeout is how long ending the faults may take after an interruption.
const cleanupTimeout = 10 * time.Second

type execution struct {
	cfg Config
	// currentSettings holds the current values of the experiment's ${name} variables. Read it through the method
	// settings.
	currentSettings atomic.Pointer[experiment.Settings]
	journal         *Journal
	programs        map[string]*program
	lastAssociation atomic.Pointer[association]

	// mu guards the journal.
	mu sync.Mutex
}

// settings returns an immutable snapshot of the current settings. Later steps can add settings.
func (r *execution) settings() experiment.Settings { return *r.currentSettings.Load() }

// storeSetting stores the output of a step as a setting for later steps.
func (r *execution) storeSetting(name string, output any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := maps.Clone(r.settings())
	next[name] = output
	r.currentSettings.Store(&next)
}

// updateJournal modifies the journal. Its lists are append-only, so earlier copies remain safe to read.
func (r *execution) updateJournal(do func(j *Journal)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do(r.journal)
	if r.cfg.Changed != nil {
		r.cfg.Changed(*r.journal)
	}
}

// Execute runs an experiment until it is done or ctx ends. An error means that it could
// not begin.
func Execute(ctx context.Context, cfg Config) (*Journal, error) {
	cfg.Sched = sched.Or(cfg.Sched)
	r := &execution{cfg: cfg, journal: newJournal(cfg.Experiment, cfg.Sched.Now())}
	r.currentSettings.Store(new(experiment.Settings(cfg.Variables)))
	r.journal.Experiment = r.mask().Value(r.journal.Experiment)
	journal, err := r.execute(ctx)
	return journal, r.mask().Error(err)
}

// mask returns the Mask of the secrets' current values.
func (r *execution) mask() experiment.Mask { return r.cfg.Experiment.MaskOf(r.settings()) }

// hideSecrets masks what a finished step contributes to the journal.
func (r *execution) hideSecrets(out *Run) {
	mask := r.mask()
	out.Activity = mask.Value(out.Activity)
	out.Output = mask.Value(out.Output)
	out.Exception = mask.Texts(out.Exception)
}

func (r *execution) execute(ctx context.Context) (*Journal, error) {
	cfg := r.cfg
	dynamic := func(a *experiment.Activity, s experiment.Settings) (any, error) {
		r.currentSettings.Store(&s)
		probe := r.runActivity(ctx, PhaseBefore, a)
		if met := probe.ToleranceMet; met != nil && !*met {
			return nil, fmt.Errorf("the probe %q is outside its tolerance: %v", a.Name, probe.Output)
		}
		return settingValueOf(probe, a)
	}
	settings, err := cfg.Experiment.ResolveSettings(cfg.Variables, dynamic, cfg.Environment...)
	if err != nil {
		return nil, err
	}
	r.currentSettings.Store(&settings)
	began := cfg.Sched.Now()
	stopWatching := func() {}
	if cfg.WatchTraffic != nil {
		stopWatching = cfg.WatchTraffic(ctx)
	}
	end, err := r.startPrograms(ctx)
	if err != nil {
		stopWatching()
		return nil, err
	}
	err = r.runBesideClient(ctx)
	if err == nil {
		r.measureFigures(ctx)
	}
	stopWatching()
	end()
	if err != nil {
		return nil, err
	}
	r.updateJournal(func(j *Journal) {
		j.End = Time(cfg.Sched.Now())
		j.Duration = cfg.Sched.Now().Sub(began).Seconds()
	})
	return r.journal, nil
}

func (r *execution) runBesideClient(ctx context.Context) error {
	if r.cfg.StartClient != nil {
		stop, err := r.cfg.StartClient(ctx, r.cfg.Experiment.ClientWith(r.settings()))
		if err != nil {
			return err
		}
		defer stop(r.journal)
	}
	r.runPhases(ctx)
	return nil
}

// settingValueOf returns the part of a probe's output that becomes the value of a setting.
func settingValueOf(probe *Run, a *experiment.Activity) (any, error) {
	if probe.Status != statusSucceeded {
		return nil, fmt.Errorf("the probe %q failed: %s", probe.name, strings.Join(probe.Exception, "; "))
	}
	if a.Dry {
		return nil, fmt.Errorf("the probe %q is dry, so it has no value", probe.name)
	}
	if m, ok := probe.plainOutput.(map[string]any); ok {
		if body, ok := m["body"]; ok {
			if err := errorFromOutput(m, true); err != nil && a.Tolerance == nil {
				return nil, fmt.Errorf("the probe %q got no value: %w", probe.name, err)
			}
			return body, nil
		}
		if text, ok := m["stdout"].(string); ok {
			if m["status"] != 0 {
				return nil, fmt.Errorf("the program of the probe %q returned exit code %v: %s", probe.name, m["status"], m["stderr"])
			}
			return trimTrailingNewlines(text), nil
		}
	}
	return probe.plainOutput, nil
}

func (r *execution) runPhases(ctx context.Context) {
	e := r.cfg.Experiment
	strategy := e.Runtime.Hypothesis
	has := strategy != experiment.Skip && e.Hypothesis != nil &&
		slices.ContainsFunc(e.Hypothesis.Probes, func(probe *experiment.Activity) bool { return !probe.Dry })
	when := func(strategies ...experiment.Strategy) bool {
		for _, s := range strategies {
			if has && s == strategy {
				return true
			}
		}
		return false
	}
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	if has {
		r.waitForPrograms(ctx)
	}
	unguard := r.startSafeguards(ctx, interrupt)
	started := ctx.Err() == nil
	if started && when(experiment.BeforeAndAfter, experiment.Before, experiment.Continuously) {
		before := r.checkHypothesis(ctx, PhaseBefore)
		// Don't record the check if the run was canceled, because a probe may have failed only for that
		// reason.
		if ctx.Err() == nil {
			r.updateJournal(func(j *Journal) { j.SteadyStates.Before = before })
		}
		started = before.Met
	}
	if started {
		r.runMethod(ctx, when(experiment.During, experiment.Continuously))
		if ctx.Err() == nil && when(experiment.BeforeAndAfter, experiment.After, experiment.Continuously) {
			r.awaitRecovery(ctx)
			after := r.checkHypothesis(ctx, PhaseAfter)
			if ctx.Err() == nil {
				r.updateJournal(func(j *Journal) {
					j.SteadyStates.After = after
					j.Deviated = j.Deviated || after.Deviated()
				})
			}
		}
	}
	unguard()
	interrupted := r.recordIfInterrupted(ctx)
	inHurry := interrupted && r.journal.StoppedBy == ""
	// Clean up even after an interruption.
	clean, cancel := context.WithoutCancel(ctx), func() {}
	if inHurry {
		clean, cancel = context.WithTimeout(clean, cleanupTimeout)
	}
	defer cancel()
	if len(e.Rollbacks) > 0 && r.shouldRollBack(started, inHurry) {
		r.beginCleanUp(clean)
		for _, a := range e.Rollbacks {
			step := r.runStep(clean, PhaseRollbacks, a)
			r.updateJournal(func(j *Journal) { j.Rollbacks = append(j.Rollbacks, step) })
		}
	}
	if r.cfg.Cluster != nil {
		r.updateJournal(func(j *Journal) { j.faultsClearedAt = r.cfg.Sched.Now() })
		if err := r.cfg.Cluster.EndAllFaults(clean); err != nil {
			r.updateJournal(func(j *Journal) {
				j.Status = Aborted
				j.Rollbacks = append(j.Rollbacks, r.newFailedRun("end all faults", err))
			})
		}
	}
	if started && !interrupted && has && strategy != experiment.Before && strategy != experiment.During {
		r.awaitRecovery(ctx)
		if r.didRollbackRestartProgram() {
			r.waitForPrograms(ctx)
		}
		recovered := r.checkHypothesis(ctx, PhaseRecovered)
		if r.recordIfInterrupted(ctx) {
			return
		}
		r.updateJournal(func(j *Journal) {
			j.SteadyStates.Recovered = recovered
			j.Deviated = j.Deviated || recovered.Deviated()
		})
	}
}

func (r *execution) beginCleanUp(ctx context.Context) {
	if r.cfg.BeginCleanUp != nil {
		r.cfg.BeginCleanUp(ctx)
	}
}

// awaitRecovery waits until the cluster's restarted processes are ready, and records a failure if they are not.
func (r *execution) awaitRecovery(ctx context.Context) {
	if r.cfg.AwaitRecovery == nil {
		return
	}
	if err := r.cfg.AwaitRecovery(ctx); err != nil && ctx.Err() == nil {
		r.updateJournal(func(j *Journal) {
			j.Rollbacks = append(j.Rollbacks, r.newFailedRun("wait for restarted processes", err))
		})
	}
}

// recordIfInterrupted reports whether the run was interrupted, and records that in the journal.
func (r *execution) recordIfInterrupted(ctx context.Context) bool {
	if ctx.Err() == nil {
		return false
	}
	r.updateJournal(func(j *Journal) {
		j.Status = Interrupted
		errors.As(context.Cause(ctx), &j.StoppedBy)
	})
	return true
}

func (r *execution) shouldRollBack(started, interrupted bool) bool {
	switch r.cfg.Experiment.Runtime.Rollbacks {
	case experiment.RollbackAlways:
		return true
	case experiment.RollbackNever:
		return false
	case experiment.RollbackDeviated:
		return r.journal.Deviated
	}
	return started && !interrupted
}

// checkHypothesis runs the probes of the hypothesis, up to the first that fails.
func (r *execution) checkHypothesis(ctx context.Context, phase Phase) *HypothesisCheck {
	state := &HypothesisCheck{Met: true, Probes: []*Run{}}
	for _, probe := range r.cfg.Experiment.Hypothesis.Probes {
		if probe.Dry {
			continue
		}
		result, met := r.runProbe(ctx, phase, probe)
		state.Probes = append(state.Probes, result)
		if met {
			continue
		}
		state.Met = false
		if result.Status != statusSucceeded && phase != PhaseDuring && phase != PhaseReady && ctx.Err() == nil {
			r.updateJournal(func(j *Journal) { j.Status = Failed })
		}
		break
	}
	return state
}

// runStep runs a step of the method or the rollbacks. If the step has a tolerance or checks a guarantee, its
// result affects the outcome.
func (r *execution) runStep(ctx context.Context, phase Phase, a *experiment.Activity) *Run {
	if p := a.Provider.Postern; a.Dry || a.Tolerance == nil && (p == nil || p.Guarantee == 0) {
		return r.runActivity(ctx, phase, a)
	}
	result, met := r.runProbe(ctx, phase, a)
	if !met && !result.inconclusive {
		r.updateJournal(func(j *Journal) { j.Deviated = true })
	}
	return result
}

// runProbe runs a probe, and reports whether its result is within its tolerance.
func (r *execution) runProbe(ctx context.Context, phase Phase, probe *experiment.Activity) (result *Run, met bool) {
	result = r.runActivity(ctx, phase, probe)
	if result.inconclusive {
		return result, false
	}
	// ToleranceMet is unset if the probe has no tolerance, or failed before the tolerance was evaluated.
	// The probe then passes if it ran without an error.
	if result.ToleranceMet == nil {
		met = result.Status == statusSucceeded
		result.ToleranceMet = &met
	}
	return result, *result.ToleranceMet
}

func (r *execution) evalTolerance(ctx context.Context, phase Phase, t *experiment.Tolerance, output any) (bool, error) {
	if t.Probe == nil {
		return t.Accepts(output, r.settings())
	}
	// Pass the result to the tolerance's probe as the setting ${value}.
	inner := &execution{cfg: r.cfg, journal: r.journal}
	inner.currentSettings.Store(r.currentSettings.Load())
	inner.storeSetting("value", output)
	result := inner.runActivity(ctx, phase, t.Probe)
	err := errors.New(strings.Join(result.Exception, "; "))
	switch {
	case t.Probe.Dry:
		err = errors.New("it is dry")
	case result.Status != statusSucceeded:
	case result.ToleranceMet != nil && *result.ToleranceMet:
		return true, nil
	case result.ToleranceMet != nil && result.Exception == nil:
		// The output is also stored in the journal, so it can be encoded.
		b, _ := json.Marshal(result.Output)
		err = fmt.Errorf("its result is %.80s", b)
	case result.ToleranceMet == nil:
		if err = errorFromOutput(result.Output, true); err == nil {
			return true, nil
		}
	}
	err = fmt.Errorf("the judging probe %q: %w", t.Probe.Name, err)
	if result.inconclusive {
		err = inconclusiveError{err}
	}
	return false, err
}

// runMethod runs the activities. Background activities run concurrently with later ones, and the method ends
// when all have ended.
func (r *execution) runMethod(ctx context.Context, watched bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	background, checks := sched.NewGroup(r.cfg.Sched, len(r.cfg.Experiment.Method)), sched.NewGroup(r.cfg.Sched, 1)
	done := make(chan struct{})
	if watched {
		checks.Go(func() { r.checkHypothesisRepeatedly(ctx, done, stop) })
	}
	run := func(a *experiment.Activity) {
		step := r.runStep(ctx, PhaseMethod, a)
		r.updateJournal(func(j *Journal) { j.Run = append(j.Run, step) })
	}
	checked := r.cfg.Experiment.CountCheckedSteps()
	for i, a := range r.cfg.Experiment.Method {
		if ctx.Err() != nil {
			break
		}
		if i == checked {
			r.beginCleanUp(ctx)
		}
		if a.Background {
			background.Go(func() { run(a) })
			continue
		}
		run(a)
	}
	background.Wait()
	r.updateJournal(func(j *Journal) { j.methodEnd = r.cfg.Sched.Now() })
	close(done)
	checks.Wait()
}

// checkHypothesisRepeatedly checks the hypothesis repeatedly during the method, and once more at its end, because the
// last fault may have begun since the previous check.
func (r *execution) checkHypothesisRepeatedly(ctx context.Context, done <-chan struct{}, stop context.CancelFunc) {
	for ended := false; ; {
		state := r.checkHypothesis(ctx, PhaseDuring)
		if ctx.Err() != nil {
			// The probe was interrupted.
			return
		}
		r.updateJournal(func(j *Journal) {
			j.SteadyStates.During = append(j.SteadyStates.During, state)
			j.Deviated = j.Deviated || state.Deviated()
		})
		if state.Deviated() && r.cfg.Experiment.Runtime.FailFast {
			stop()
			return
		}
		if ended {
			return
		}
		ended = r.cfg.Sched.Wait(ctx, r.cfg.Experiment.Runtime.Every, done) != sched.Late
		if ended && r.cfg.Experiment.Runtime.Hypothesis == experiment.Continuously {
			// The check after the method serves as the final check.
			return
		}
	}
}
