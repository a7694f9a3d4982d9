package balancer

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/sched"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// The interval between checks follows the DNS clock, but targets respond on the wall clock. Under a fast clock, checks
// therefore overlap, and their timeout shrinks only as far as is safe for a target that works.
const (
	maxOverlappingChecks = 64
	// minPatience is the least time for which a check waits, and latencyMargin is the least multiple of the target's latency.
	minPatience   = 2 * time.Second
	latencyMargin = 4
	// patienceStep is the unit in which a check counts its time. A busy machine stretches each step.
	patienceStep = 10 * time.Millisecond
)

// round is one health check, with the target's condition at its start.
type round struct {
	member  *member
	number  uint64
	began   time.Time
	health  *elbv2v1.TargetHealth
	latency time.Duration
	// outages is the fingerprint of the outages that are in force.
	outages string
	// done is closed when the check has ended.
	done chan struct{}
}

// runChecks starts the checks of a target until the target is deregistered or ctx ends.
func (s *Server) runChecks(ctx context.Context, t *target) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running := make(chan struct{}, maxOverlappingChecks)
	// resetter runs after each check that leaves the target unhealthy, but not before its draining interval is over.
	resetter := time.AfterFunc(math.MaxInt64, s.resetUnhealthy)
	defer resetter.Stop()
	for {
		running <- struct{}{}
		r := t.beginCheck(s.current.Load().outages())
		s.work.Go(func() {
			t.endCheck(r, s.checkInTime(ctx, r))
			if failedAt := t.failureTime(); !failedAt.IsZero() && !loadbalancer.IsHTTP(r.member.group.GetGroup().GetProtocol()) {
				resetter.Reset(time.Until(failedAt.Add(time.Duration(r.member.group.GetUnhealthyDraining()))))
			}
			<-running
		})
		var due, overdue <-chan time.Time
		if interval := time.Duration(r.member.group.GetCheckInterval()); interval > 0 {
			due = time.After(interval)
			if r.health != nil && !r.member.group.GetInstant() {
				// A target that is merely slow must not get checks faster than it responds.
				overdue = time.After(max(interval, 2*r.latency))
			}
		}
		select {
		case <-r.done:
		case <-overdue:
		}
		select {
		case <-due:
		case <-t.wake:
		case <-t.stop:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (t *target) beginCheck(outages string) round {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.begun++
	r := round{member: t.member, number: t.begun, began: time.Now(), health: t.health, latency: t.latency, outages: outages, done: t.next}
	t.next = make(chan struct{})
	if t.unchecked != 0 {
		t.checking = cmp.Or(t.checking, t.unchecked)
		t.awaited = r.number
		t.unchecked = 0
	}
	return r
}

// endCheck records the result of a check, unless a later check has overtaken it.
func (t *target) endCheck(r round, result *elbv2v1.TargetHealth) {
	defer close(r.done)
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.number < t.ended {
		return
	}
	t.ended = r.number
	t.outages = r.outages
	if r.number >= t.awaited {
		t.checking = 0
	}
	if result.GetState() == loadbalancer.Healthy {
		t.latency = max(time.Since(r.began), t.latency*9/10)
	}
	t.record(r.member.group, result)
}

// checkInTime runs a check, and ends it early if the round's patience is shorter than the group's timeout.
func (s *Server) checkInTime(ctx context.Context, r round) *elbv2v1.TargetHealth {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if patience := r.patience(s.current.Load().table.Outages()); patience < r.member.group.checkTimeout() {
		s.work.Go(func() {
			defer cancel()
			for range patience / patienceStep {
				if !sched.Sleep(ctx, patienceStep) {
					return
				}
			}
		})
	}
	return s.check(ctx, r.member)
}

// patience returns how long a check waits on the wall clock. A target that is not healthy gets the whole timeout, so a
// slow target can always become healthy.
func (r round) patience(outages outage.List) time.Duration {
	g := r.member.group
	timeout := g.checkTimeout()
	if !g.isPeriodic() || r.health.GetState() != loadbalancer.Healthy {
		return timeout
	}
	speed := float64(g.GetGroup().GetHealthCheckIntervalSeconds()) / time.Duration(g.GetCheckInterval()).Seconds()
	patience := max(time.Duration(float64(timeout)/max(speed, 1)), minPatience, latencyMargin*r.latency)
	// An injected delay below the timeout must not take a target out of service.
	for _, o := range outages {
		patience += time.Duration(o.GetDelayNanos() + o.GetJitterNanos())
	}
	return min(patience, timeout)
}

func (g *group) checkTimeout() time.Duration {
	return time.Duration(g.GetGroup().GetHealthCheckTimeoutSeconds()) * time.Second
}
