// Package pace is the load generator that experiments, `postern staleness` and `postern api bench` share.
// It decides when each operation starts. The callers decide what an operation does.
//
// At a fixed rate the generator is open-loop: it starts operations on a schedule, without waiting for
// earlier responses. A server that stalls therefore cannot lower the load and so hide its own latency,
// an error that is known as coordinated omission.
package pace

import (
	"context"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// Schedule says when operations start.
type Schedule struct {
	// Every is the time between two starts. If it is 0, each operation starts as soon as InFlight allows.
	Every time.Duration
	// InFlight is the largest number of operations that run at the same time.
	InFlight int
	// Queue decides what happens to an operation that is due while InFlight operations are running. If
	// Queue is true, the operation starts late. Otherwise it is skipped.
	Queue bool
	// Count is the number of operations to schedule. If it is 0, there is no limit.
	Count int
	// Start is the time from which the schedule counts. The first operation is due at Start + Every. If Start is
	// zero, the schedule counts from the call of Run.
	Start time.Time
	// Sched runs the operations. If it is nil, they run on goroutines and real time.
	Sched sched.Scheduler
	// Rest, if set, is called before each operation, and may block. The schedule then continues in its old rhythm.
	Rest func(context.Context)
}

// IntervalForRate returns the time between two starts at a rate per second.
func IntervalForRate(rate float64) time.Duration {
	return time.Duration(float64(time.Second) / rate)
}

// timerSlack is how late the operating system may end a sleep without any fault of the server. That much of
// a delay is not counted in an operation's latency.
const timerSlack = 2 * time.Millisecond

// Run starts operations until ctx ends or Count is reached, and then waits for the running operations.
//
// It calls do in a new task for each operation. The argument n counts the operations from 0, and due
// is the time at which the operation should have started. Latencies must be measured from due, so that they
// include the time that an operation spent in the queue.
func (s Schedule) Run(ctx context.Context, do func(n int, due time.Time)) {
	s.Sched = sched.Or(s.Sched)
	slots := make(chan struct{}, s.InFlight)
	for range s.InFlight {
		slots <- struct{}{}
	}
	defer func() {
		for range s.InFlight {
			s.Sched.Wait(context.Background(), sched.Forever, slots)
		}
	}()
	began := s.Start
	if began.IsZero() {
		began = s.Sched.Now()
	}
	var woke time.Time
	for n := 0; ctx.Err() == nil && (s.Count == 0 || n < s.Count); n++ {
		if s.Rest != nil {
			before := s.Sched.Now()
			s.Rest(ctx)
			began = began.Add(s.Sched.Now().Sub(before).Truncate(s.Every))
		}
		due := began.Add(time.Duration(n+1) * s.Every)
		if wait := due.Sub(s.Sched.Now()); wait > 0 {
			if s.Sched.Wait(ctx, wait) == sched.Ended {
				return
			}
			woke = due.Add(min(s.Sched.Now().Sub(due), timerSlack))
		}
		if !s.acquire(ctx, slots, due) {
			continue
		}
		switch {
		case s.Every == 0:
			due = s.Sched.Now()
		case woke.After(due):
			due = woke
		}
		s.Sched.Go(func() {
			defer func() { slots <- struct{}{} }()
			do(n, due)
		})
	}
}

// acquire takes a slot for an operation, and reports whether the operation may start.
func (s Schedule) acquire(ctx context.Context, slots <-chan struct{}, due time.Time) bool {
	if s.Queue || s.Every == 0 {
		return s.Sched.Wait(ctx, sched.Forever, slots) != sched.Ended
	}
	if s.Sched.Now().Sub(due) > s.Every {
		// The next operation is due already, because this process was stalled. Do not catch up in a burst.
		return false
	}
	select {
	case <-slots:
		return true
	default:
		return false
	}
}
