package runner

import (
	"context"
	"fmt"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/sched"
)

// defaultSafeguardTimeout is the default timeout of safeguards, because a hanging safeguard gives no protection.
const defaultSafeguardTimeout = 10 * time.Second

// startSafeguards starts the safeguards, which are probes that interrupt the experiment as soon as one fails or times
// out. It runs one-time safeguards before it returns. Periodic and background ones run until the caller
// calls end, which waits for their last results.
func (r *execution) startSafeguards(ctx context.Context, interrupt func(error)) (end func()) {
	ctx, stop := context.WithCancel(ctx)
	holds := func(s *experiment.Safeguard) bool {
		result, met := r.runProbe(ctx, PhaseDuring, r.withSafeguardTimeout(s.Probe))
		if met || ctx.Err() != nil {
			return met
		}
		r.updateJournal(func(j *Journal) {
			if j.Stopped == nil {
				j.Stopped = result
				interrupt(fmt.Errorf("the safeguard %q does not hold", s.Probe.Name))
			}
		})
		return false
	}
	var beside []*experiment.Safeguard
	for _, s := range r.cfg.Experiment.Safeguards {
		if s.Probe.Dry {
			continue
		}
		if s.Every > 0 || s.Background {
			beside = append(beside, s)
		} else if !holds(s) {
			break
		}
	}
	group, done := sched.NewGroup(r.cfg.Sched, len(beside)), make(chan struct{})
	for _, s := range beside {
		group.Go(func() {
			for holds(s) && s.Every > 0 && r.cfg.Sched.Wait(ctx, s.Every, done) == sched.Late {
			}
		})
	}
	return func() {
		close(done)
		group.Wait()
		stop()
	}
}

// withSafeguardTimeout returns the probe with a timeout, so that it cannot hang.
func (r *execution) withSafeguardTimeout(probe *experiment.Activity) *experiment.Activity {
	out := *probe
	if out.Provider.Process != nil {
		p := *out.Provider.Process
		p.Timeout = r.totalTimeoutOrDefault(p.Timeout)
		out.Provider.Process = &p
	}
	if out.Provider.HTTP != nil {
		p := *out.Provider.HTTP
		p.Timeout = r.totalTimeoutOrDefault(p.Timeout)
		out.Provider.HTTP = &p
	}
	if out.Tolerance != nil && out.Tolerance.Probe != nil {
		t := *out.Tolerance
		t.Probe = r.withSafeguardTimeout(t.Probe)
		out.Tolerance = &t
	}
	return &out
}

// totalTimeoutOrDefault returns the overall timeout of a safeguard's probe, in seconds: the configured timeout, the sum
// of an HTTP probe's connect and response timeouts, or defaultSafeguardTimeout if none is set. It returns an invalid
// timeout unchanged, for the probe to report.
func (r *execution) totalTimeoutOrDefault(timeout any) any {
	parts, ok := timeout.([]any)
	if !ok {
		parts = []any{timeout}
	}
	var all time.Duration
	for _, part := range parts {
		d, err := r.resolveDuration(part)
		if err != nil {
			return timeout
		}
		all += d
	}
	if all <= 0 {
		all = defaultSafeguardTimeout
	}
	return all.Seconds()
}
