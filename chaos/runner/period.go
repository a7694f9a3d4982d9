package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/sched"
)

// errPeriodAhead is returned by a probe whose period has not begun. A hypothesis skips such a probe until its last check.
var errPeriodAhead = inconclusiveError{errors.New("its period has not begun; end the fault before the probe, for example with for: 5s")}

const (
	// MinTimeAfter is how long the period after a fault must have lasted before it is measured.
	MinTimeAfter = 2 * time.Second
	// periodPollInterval is how often a probe checks whether its period is complete.
	periodPollInterval = 100 * time.Millisecond
)

// Reading is the value of a probe in the period of one fault.
type Reading struct {
	Step  string  `json:"step"`
	Value float64 `json:"value"`
}

// gauge measures the requests or the writes of a window.
type gauge func(calls.Window) (float64, error)

// measureProbe returns the value of a probe of errors, latency, staleness or the recovery of requests.
func (r *execution) measureProbe(ctx context.Context, phase Phase, a *experiment.Activity, out *Run) (any, error) {
	p := a.Provider.Postern
	out.rejects = func(value float64) bool { return r.rejects(a.Tolerance, value) }
	read := func(w calls.Window) (float64, error) {
		if p.Staleness != nil {
			return r.measureStaleness(ctx, p, w, a.Tolerance)
		}
		return r.measureRequests(ctx, p, w, a.Tolerance, out)
	}
	if p.Period == "" && !p.CallRecovery {
		return r.measureWholeRun(a.Tolerance, read, out)
	}
	// A check that runs beside the method must not wait for the method's later steps.
	isInterim := phase == PhaseDuring
	if !isInterim {
		r.awaitPeriod(ctx, p)
	}
	var worst *Reading
	skipped := error(errPeriodAhead)
	for _, f := range r.faultsOf(p) {
		value, err := r.measureFault(ctx, f, a, read, out, isInterim)
		switch {
		case errors.Is(err, errPeriodAhead), errors.Is(err, errBackground), isInterim && errors.As(err, &inconclusiveError{}):
		case errors.Is(err, errNoPeriod):
			skipped = err
		case err != nil:
			return nil, fmt.Errorf("at the step %q, %w", f.Name, err)
		case worst == nil || r.isWorse(value, worst.Value, a.Tolerance):
			worst = &Reading{Step: f.Name, Value: value}
		}
	}
	if worst == nil {
		return nil, skipped
	}
	out.MeasuredStep = worst.Step
	return worst.Value, nil
}

// measureFigures runs the probes that flags have named, when the faults are over and the user's program has ended.
func (r *execution) measureFigures(ctx context.Context) {
	if len(r.cfg.Experiment.Figures) == 0 || r.journal.Status == Interrupted {
		return
	}
	if r.cfg.HasLoad {
		r.awaitPeriod(ctx, &experiment.Postern{Period: experiment.PeriodAfter})
	}
	for _, a := range r.cfg.Experiment.Figures {
		out := &Run{name: a.Name, postern: a.Provider.Postern, Start: Time(r.cfg.Sched.Now())}
		var err error
		if out.Output, err = r.callProvider(ctx, PhaseRecovered, a, out); err != nil {
			out.failedToRun = true
			out.Exception = []string{err.Error()}
		}
		out.End = Time(r.cfg.Sched.Now())
		r.updateJournal(func(j *Journal) { j.Figures = append(j.Figures, out) })
	}
}

var errBackground = errors.New("the fault is only the background of a later fault")

var errNoPeriod = inconclusiveError{errors.New("the run has no such period; add pauses before and after the fault")}

func (r *execution) measureFault(
	ctx context.Context, f measure.Fault, a *experiment.Activity, read gauge, out *Run, isInterim bool,
) (float64, error) {
	p := a.Provider.Postern
	w, found := f.Periods[p.Period]
	switch {
	case p.Period == experiment.PeriodAfter && f.Cleared.IsZero():
		return 0, errPeriodAhead
	case p.Period != "" && !found:
		return 0, errNoPeriod
	case p.CallRecovery:
		return r.measureCallRecovery(ctx, f, p, out, isInterim)
	}
	return read(w)
}

// measureWholeRun measures everything so far. A calm start can hide the effect of a fault in that value, so measureWholeRun also
// records whether the probe would miss its tolerance during a fault.
func (r *execution) measureWholeRun(t *experiment.Tolerance, read gauge, out *Run) (any, error) {
	whole, err := read(calls.Window{})
	if err != nil {
		return nil, err
	}
	if t == nil || r.rejects(t, whole) {
		return whole, nil
	}
	// The readings of single faults must not raise doubts, which would change the exit code.
	defer func(reading *float64) { out.worstReading = reading }(out.worstReading)
	for _, f := range r.faultsOf(out.postern) {
		value, err := read(f.During())
		if err == nil && r.rejects(t, value) && (out.MissedDuring == nil || value > out.MissedDuring.Value) {
			out.MissedDuring = &Reading{Step: f.Name, Value: value}
		}
	}
	return whole, nil
}

// rejects reports whether a value is known to miss a tolerance, which may be nil.
func (r *execution) rejects(t *experiment.Tolerance, value float64) bool {
	if t == nil || t.Probe != nil {
		return false
	}
	met, err := t.Accepts(value, r.settings())
	return err == nil && !met
}

// isWorse prefers a value that misses the tolerance, and then the higher value.
func (r *execution) isWorse(value, other float64, t *experiment.Tolerance) bool {
	if r.rejects(t, value) != r.rejects(t, other) {
		return r.rejects(t, value)
	}
	return value > other
}

// faultsOf returns the faults so far to which a probe applies.
func (r *execution) faultsOf(p *experiment.Postern) []measure.Fault {
	if r.cfg.Measures == nil {
		return nil
	}
	r.mu.Lock()
	steps := r.journal.FaultSteps()
	r.mu.Unlock()
	return slices.DeleteFunc(r.cfg.Measures.Faults(steps), func(f measure.Fault) bool { return p.Step != "" && f.Name != p.Step })
}

// awaitPeriod waits until the probe's faults have ended, as far as they end by themselves. A period without an end must have
// lasted for MinTimeAfter.
func (r *execution) awaitPeriod(ctx context.Context, p *experiment.Postern) {
	if p.Period == experiment.PeriodBefore {
		return
	}
	isIncomplete := func(f measure.Fault) bool {
		if p.CallRecovery && p.Period != experiment.PeriodAfter && p.Step == "" && f.AloneUntil > 0 {
			// The later fault decides how long to wait.
			return false
		}
		if f.Cleared.IsZero() {
			return f.IsTimed || r.cfg.Sched.Now().Sub(f.End) < MinTimeAfter
		}
		return p.Period == experiment.PeriodAfter && r.cfg.Measures.Offset(r.cfg.Sched.Now().Add(-MinTimeAfter)) < f.During().To
	}
	for ctx.Err() == nil && slices.ContainsFunc(r.faultsOf(p), isIncomplete) {
		sched.Pause(ctx, r.cfg.Sched, periodPollInterval)
	}
}
