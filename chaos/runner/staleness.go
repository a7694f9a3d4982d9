package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/sched"
)

// stalenessPatience is how long a staleness probe waits for the earlier writes to become visible.
const stalenessPatience = 10 * time.Second

// staleness returns the value of a staleness probe in milliseconds, rounded up to one decimal.
//
// The value covers the writes before the probe, so the probe waits until each of them has become visible. If
// one does not, the value is only a lower bound. A lower bound can fail the tolerance, but cannot meet it.
func (r *run) staleness(ctx context.Context, probe experiment.Staleness, tolerance *experiment.Tolerance) (any, error) {
	tracker := r.cfg.Staleness
	if tracker == nil {
		return nil, unknown{errors.New("staleness is measured by the load, so --rate must not be 0")}
	}
	began := r.cfg.Sched.Now()
	last := tracker.Now()
	for {
		value, unseen, err := tracker.Until(last).Probe(probe)
		ms := math.Ceil(calls.Milliseconds(value)*10) / 10
		waited := r.cfg.Sched.Now().Sub(began) > stalenessPatience
		switch {
		case err == nil && unseen == 0:
			return ms, nil
		case err != nil && waited:
			return nil, unknown{err}
		case err != nil:
			// The load has only just started, so include its next writes.
			last = tracker.Now()
		case waited:
			return r.lowerBound(ms, unseen, tolerance)
		}
		if sched.Pause(ctx, r.cfg.Sched, 100*time.Millisecond); ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// lowerBound returns the result of a staleness probe whose true value is at least ms.
func (r *run) lowerBound(ms float64, unseen int, tolerance *experiment.Tolerance) (any, error) {
	if tolerance != nil && tolerance.Probe == nil {
		if met, err := tolerance.Accepts(ms, r.settings()); err == nil && !met {
			return ms, nil
		}
	}
	return nil, unknown{fmt.Errorf(
		"the staleness is at least %g ms, but its true value is unknown, because %d commits did not become visible; "+
			"end the fault before the probe, or speed a slow DNS profile up with --dns-speed", ms, unseen)}
}
