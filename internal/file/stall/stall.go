// Package stall turns a hung or very slow disk into errors, so that callers can handle it like a full disk.
//
// A system call that waits for a disk cannot be interrupted. Each operation therefore runs in a task of its own, which
// the caller abandons if it takes too long. An abandoned operation may still take effect later.
package stall

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// ErrStalled is the error of an operation that was abandoned, or refused because an abandoned one is still running.
var ErrStalled = errors.New("the disk hangs or is very slow")

const (
	// Patience is how long a disk may delay its callers, by one operation or by a series of slow operations.
	Patience = 2 * time.Second
	// normalLatency is the part of an operation's duration that does not count as a delay.
	normalLatency = 100 * time.Millisecond
)

// Guard limits the time that callers wait for one disk. The zero value is ready for use. It is safe for concurrent use.
type Guard struct {
	// Sched runs the operations. Nil means goroutines and real time.
	Sched sched.Scheduler
	// Extra is the time that each operation may take without using up Patience.
	Extra time.Duration

	mu sync.Mutex
	// abandoned counts the abandoned operations that are still running.
	abandoned int
	// delay is the used part of Patience. Slow operations increase it, and idle time decreases it.
	delay time.Duration
	// accounted is the time up to which delay has been computed.
	accounted time.Time
}

// operation is one call of a function. Guard.mu guards its fields.
type operation struct {
	finished, abandoned bool
	err                 error
}

// Do returns the error of f, or ErrStalled. After ErrStalled, f may still be running, so the caller must not touch
// the memory that f uses.
func (g *Guard) Do(f func() error) error { return g.DoLong(0, f) }

// DoLong is like Do for an operation that may take extra time.
func (g *Guard) DoLong(extra time.Duration, f func() error) error {
	extra += g.Extra
	on := sched.Or(g.Sched)
	left, ok := g.begin(on.Now())
	if !ok {
		return ErrStalled
	}
	op := &operation{}
	done := make(chan struct{})
	on.Go(func() {
		defer close(done)
		err := f()
		g.finish(op, err, on.Now(), normalLatency+extra)
	})
	if on.Wait(context.Background(), left+extra, done) == sched.Late {
		awaitProcessor(on, done)
	}
	return g.resultOrAbandon(op)
}

// awaitProcessor lets a late operation finish if it has waited for the CPU and not for the disk, because the machine is busy or the
// process was paused. Each round goes to the end of the scheduler's queue, so the wait grows with the load.
func awaitProcessor(on sched.Scheduler, done <-chan struct{}) {
	const rounds = 10
	for range rounds {
		runtime.Gosched()
		if on.Wait(context.Background(), normalLatency/rounds, done) != sched.Late {
			return
		}
	}
}

// begin returns the unused part of Patience, or false if no operation may start.
func (g *Guard) begin(now time.Time) (left time.Duration, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.abandoned > 0 {
		return 0, false
	}
	g.delay -= min(now.Sub(g.accounted), g.delay)
	g.accounted = now
	return max(Patience-g.delay, 0), true
}

func (g *Guard) finish(op *operation, err error, now time.Time, allowed time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	op.finished = true
	op.err = err
	if op.abandoned {
		g.abandoned--
	}
	g.delay = min(g.delay+max(now.Sub(g.accounted)-allowed, 0), Patience)
	g.accounted = now
}

func (g *Guard) resultOrAbandon(op *operation) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if op.finished {
		return op.err
	}
	op.abandoned = true
	g.abandoned++
	return ErrStalled
}

// Release is like Do for a function that frees a resource. The function runs even if the disk has stalled.
func (g *Guard) Release(f func() error) error {
	once := sync.OnceValue(f)
	err := g.Do(once)
	if errors.Is(err, ErrStalled) {
		sched.Or(g.Sched).Go(func() { _ = once() })
	}
	return err
}

// Call is like Guard.Do for a function with a result.
func Call[T any](g *Guard, f func() (T, error)) (T, error) {
	var result, zero T
	err := g.Do(func() (err error) {
		result, err = f()
		return err
	})
	if errors.Is(err, ErrStalled) {
		return zero, err
	}
	return result, err
}
