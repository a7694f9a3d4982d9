package runner

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/sched"
)

// staleness returns the value of a staleness probe in milliseconds, rounded up to one decimal. At the start
// of a run, it waits until the load has observed its first change.
func (r *run) staleness(ctx context.Context, probe experiment.Staleness) (any, error) {
	if r.cfg.Staleness == nil {
		return nil, unknown{errors.New("staleness is measured by the load, so --rate must not be 0")}
	}
	began := r.cfg.Sched.Now()
	for {
		value, err := r.cfg.Staleness.Summary().Probe(probe)
		if err == nil {
			return math.Ceil(calls.Milliseconds(value)*10) / 10, nil
		}
		if !errors.Is(err, staleness.ErrNoObservation) || r.cfg.Sched.Now().Sub(began) > calls.Patience {
			return nil, unknown{err}
		}
		if sched.Pause(ctx, r.cfg.Sched, 100*time.Millisecond); ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
}
