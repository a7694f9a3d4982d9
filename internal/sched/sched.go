// Package sched abstracts starting tasks and waiting. A component that takes a Scheduler normally runs on
// goroutines and real time. In a simulation it runs on virtual time, one task at a time, in an order that a
// seed determines.
//
// To be simulated, a component must follow four rules. It starts goroutines only with Go, and blocks only
// in Wait or in an injected call, such as a network call. It holds no lock while it blocks. It measures
// time with Now. It takes random numbers from Below, or from another source in its Config.
package sched

import (
	"context"
	"math/rand/v2"
	"time"
)

// Scheduler starts tasks and lets them wait.
type Scheduler interface {
	// Now returns a time for measuring durations. It is not the time of day.
	Now() time.Time
	// Go starts a task.
	Go(task func())
	// After calls f in a task of its own when d has passed, unless stop was called.
	After(d time.Duration, f func()) (stop func())
	// Wait returns the index of the first channel that receives or is closed, Late when d has passed, or
	// Ended when ctx is done. A negative d means forever. It accepts up to three channels, any of which may
	// be nil.
	Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int
	// Below returns a random number from 0 to n-1.
	Below(n int64) int64
}

// Wait returns these values instead of a channel index: Late if the timeout passed, and Ended if the
// context is done.
const (
	Late  = -1
	Ended = -2
)

// Forever makes Wait block without a timeout.
const Forever time.Duration = -1

// Or returns the scheduler, or goroutines on real time if it is nil.
func Or(s Scheduler) Scheduler {
	if s == nil {
		return Goroutines{}
	}
	return s
}

// Goroutines is the Scheduler of the Go runtime.
type Goroutines struct{}

// Now implements Scheduler.
func (Goroutines) Now() time.Time { return time.Now() }

// Go implements Scheduler.
func (Goroutines) Go(task func()) { go task() }

// After implements Scheduler.
func (Goroutines) After(d time.Duration, f func()) (stop func()) {
	timer := time.AfterFunc(d, f)
	return func() { timer.Stop() }
}

// Below implements Scheduler.
func (Goroutines) Below(n int64) int64 { return rand.Int64N(n) }

// Wait implements Scheduler.
func (Goroutines) Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int {
	var three [3]<-chan struct{}
	if copy(three[:], on) < len(on) {
		panic("sched: more than three channels")
	}
	var late <-chan time.Time
	if d >= 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-three[0]:
		return 0
	case <-three[1]:
		return 1
	case <-three[2]:
		return 2
	case <-late:
		return Late
	case <-ctx.Done():
		return Ended
	}
}

// Sleep waits for d of real time. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	return Goroutines{}.Wait(ctx, max(d, 0)) == Late
}

// Signal wakes the current or next receiver on a channel of capacity 1. It never blocks.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Pause waits for d, or until ctx ends.
func Pause(ctx context.Context, s Scheduler, d time.Duration) { s.Wait(ctx, max(d, 0)) }

// Around returns a random duration between 0.5 and 1.5 times d.
func Around(s Scheduler, d time.Duration) time.Duration {
	return d/2 + time.Duration(s.Below(int64(max(d, 1))))
}

// WithTimeout returns a context that ends with the cause when d has passed.
func WithTimeout(ctx context.Context, s Scheduler, d time.Duration, cause error) (context.Context, context.CancelFunc) {
	if _, real := s.(Goroutines); real {
		return context.WithTimeoutCause(ctx, d, cause)
	}
	if cause == nil {
		cause = context.DeadlineExceeded
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := s.After(d, func() { cancel(cause) })
	return ctx, func() { stop(); cancel(nil) }
}

// Group waits for tasks. One task at a time may use it.
type Group struct {
	s     Scheduler
	ended chan struct{}
	n     int
}

// NewGroup returns a group for at most the given number of tasks.
func NewGroup(s Scheduler, most int) *Group { return &Group{s: s, ended: make(chan struct{}, most)} }

// Go starts a task of the group.
func (g *Group) Go(task func()) {
	g.n++
	g.s.Go(func() {
		defer func() { g.ended <- struct{}{} }()
		task()
	})
}

// Wait returns when all tasks of the group have ended.
func (g *Group) Wait() {
	for ; g.n > 0; g.n-- {
		g.s.Wait(context.Background(), Forever, g.ended)
	}
}
