package sim

import (
	"context"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// restSchedule decides when the clients rest, so that the simulation can skip time. They never rest during a fault, whose
// figures would otherwise describe only its beginning.
type restSchedule struct {
	*cluster
	checkers  *check.Checkers
	hasFaults func() bool
	// activeUntil is the earliest start of the next rest.
	activeUntil time.Duration
	resumed     chan struct{}
}

// keepActive ends any rest, and prevents the next rest for the duration d.
func (r *restSchedule) keepActive(d time.Duration) {
	r.activeUntil = max(r.activeUntil, r.world.now()+d)
	close(r.resumed)
	r.resumed = make(chan struct{})
}

// add keeps the clients active after a failure, until their next operations show whether the cluster is stuck.
func (r *restSchedule) add(l history.Line) {
	if l.Outcome == history.OK {
		return
	}
	if l.Kind == history.Write && r.checkers.AwaitsWrite() || l.Kind == history.Wait && l.Target == history.Edges {
		r.keepActive(requestTimeout)
	}
}

// wait blocks while the clients rest.
func (r *restSchedule) wait(ctx context.Context) {
	if !r.hasFaults() && r.world.now() > r.activeUntil {
		r.clients.Wait(ctx, sched.Forever, r.resumed)
	}
}

// isSettled reports whether the clients have rested for long enough that their last writes have arrived everywhere.
func (r *restSchedule) isSettled() bool {
	return !r.hasFaults() && r.world.now() > r.activeUntil+requestTimeout
}

// stepScheduler is the scheduler on which the experiment's steps run. The simulated clients go idle during a long
// pause between steps. stepScheduler wakes them shortly before the pause ends, so that the next step runs against
// a cluster under load.
type stepScheduler struct {
	*process
	rests *restSchedule
}

// Wait implements sched.Scheduler.
func (s stepScheduler) Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int {
	if d > loadActiveTime {
		early := s.scheduleAfter(d-wakeMargin, func() { s.rests.keepActive(loadActiveTime) })
		defer func() { early.do = nil }()
	}
	return s.process.Wait(ctx, d, on...)
}
