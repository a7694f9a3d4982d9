package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/sched"
)

// Inconclusive marks the error of a measurement as missing evidence. Any other error is a deviation.
func Inconclusive(err error) error { return inconclusiveError{err} }

// measureRecovery returns the time that the experiment's client needs to recover from the latest fault, in milliseconds.
// The upper bound of the probe's tolerance limits the wait.
func (r *execution) measureRecovery(ctx context.Context, probe *Run) (any, error) {
	if len(probe.bounds) != 2 || r.cfg.MeasureRecovery == nil {
		return nil, Inconclusive(errors.New("the probe recovery needs a client, and a tolerance in milliseconds, such as [0, 90000]"))
	}
	bound, err := probe.UpperBound()
	if err != nil {
		return nil, Inconclusive(err)
	}
	took, err := r.cfg.MeasureRecovery(ctx, bound)
	if err != nil {
		return nil, err
	}
	return float64(took / time.Millisecond), nil
}

// UpperBound returns the end of a tolerance in milliseconds, or 0 if the probe has no tolerance.
func (r *Run) UpperBound() (time.Duration, error) {
	if len(r.bounds) != 2 {
		return 0, nil
	}
	milliseconds, err := strconv.ParseFloat(fmt.Sprint(r.bounds[1]), 64)
	if err != nil {
		return 0, fmt.Errorf("the tolerance ends at %v, which is not a number", r.bounds[1])
	}
	return experiment.SecondsToDuration(milliseconds / 1000)
}

// measureCallRecovery returns the time that a probe's requests needed to recover from a fault, in milliseconds. Unless the
// check is an interim one, it waits until they have recovered or have exceeded the tolerance.
func (r *execution) measureCallRecovery(
	ctx context.Context, f measure.Fault, p *experiment.Postern, probe *Run, isInterim bool,
) (float64, error) {
	bound, err := probe.UpperBound()
	if err != nil {
		return 0, Inconclusive(err)
	}
	deadline := r.cfg.Sched.Now().Add(bound + calls.RequestTimeout)
	for {
		recovery, err := r.slowestRecovery(ctx, f, p)
		took := time.Duration(recovery.Time)
		if p.Period == experiment.PeriodAfter {
			took = time.Duration(recovery.AfterEnd)
		}
		switch {
		case err != nil:
			return 0, err
		case recovery.State == measure.Unaffected && bound > 0 && bound < time.Duration(recovery.Resolution):
			return 0, Inconclusive(fmt.Errorf("requests were sent only every %v, which exceeds the tolerance; raise --rate", recovery.Resolution))
		case recovery.State == measure.Unaffected, recovery.State == measure.Recovered, took > bound:
			probe.isLowerBound = probe.isLowerBound || recovery.State == measure.NotRecovered
			return math.Ceil(calls.Milliseconds(took)), nil
		case isInterim || r.cfg.Sched.Now().After(deadline):
			return 0, errTooFewRequests
		}
		sched.Pause(ctx, r.cfg.Sched, periodPollInterval)
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
	}
}

// slowestRecovery returns the worst recovery among the groups of a probe that have requests.
func (r *execution) slowestRecovery(ctx context.Context, f measure.Fault, p *experiment.Postern) (measure.Recovery, error) {
	slowest := measure.Recovery{State: measure.RecoveryUnknown}
	began := r.cfg.Sched.Now()
	if p.Period == experiment.PeriodAfter {
		// The time after the fault's end belongs to every fault that ends then.
		f.AloneUntil = 0
	}
	isBackground := false
	for _, group := range r.groupsOf(p) {
		if _, err := r.waitForCallStats(ctx, group, calls.Window{}, began); err != nil {
			return slowest, err
		}
		recovery := r.cfg.Measures.RecoveryOf(f, group)
		if recovery.IsBackground && p.Step == "" {
			isBackground = true
			continue
		}
		if recovery.State == measure.NotRecovered {
			return recovery, nil
		}
		if slowest.State == measure.RecoveryUnknown || recovery.Time > slowest.Time {
			slowest = recovery
		}
	}
	if isBackground && slowest.State == measure.RecoveryUnknown {
		return slowest, errBackground
	}
	return slowest, nil
}
