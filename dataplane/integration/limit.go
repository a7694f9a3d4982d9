package integration

import (
	"context"
	"sync"
	"time"
)

// limited is the context of a backend call: the client's context plus the integration's timeout. Its timer
// starts only when something waits on Done. The fast transport (type direct) uses connection deadlines
// instead, because a timer per call costs more than writing the request.
type limited struct {
	// The embedded context is the client's.
	context.Context
	until time.Time

	mu sync.Mutex
	// timed is a derived context that is canceled at the timeout. It is created lazily, and is nil until
	// something waits for the call to be done.
	timed  context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	ended  bool
}

func limit(client context.Context, timeout time.Duration) *limited {
	return &limited{Context: client, until: time.Now().Add(timeout)}
}

func (c *limited) expire() { c.cancel(context.DeadlineExceeded) }

// end releases the timer and any waiters. It is called when the call has finished.
func (c *limited) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	if c.cancel != nil {
		c.cancel(nil)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
}

// wait returns a derived context that is canceled when the timeout expires, and creates that context on
// first use. If start is false and the call is still running, it does not create the context, and returns
// nil if none exists yet.
func (c *limited) wait(start bool) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timed == nil && (start || c.ended) {
		c.timed, c.cancel = context.WithCancelCause(c.Context)
		if c.ended {
			c.cancel(nil)
		} else {
			c.timer = time.AfterFunc(time.Until(c.until), c.expire)
		}
	}
	return c.timed
}

func (c *limited) Deadline() (time.Time, bool) {
	if t, ok := c.Context.Deadline(); ok && t.Before(c.until) {
		return t, true
	}
	return c.until, true
}

func (c *limited) Done() <-chan struct{} { return c.wait(true).Done() }

func (c *limited) Err() error {
	if timed := c.wait(false); timed != nil && timed.Err() != nil {
		if context.Cause(timed) == context.DeadlineExceeded {
			return context.DeadlineExceeded
		}
		return timed.Err()
	}
	if err := c.Context.Err(); err != nil {
		return err
	}
	// Compare the time directly instead of relying on the timer, because the connection's deadline may
	// expire before the timer fires.
	if !time.Now().Before(c.until) {
		return context.DeadlineExceeded
	}
	return nil
}

// limitKey is the context key for retrieving the *limited itself from a context that was derived from it.
type limitKey struct{}

func (c *limited) Value(key any) any {
	if _, ok := key.(limitKey); ok {
		return c
	}
	return c.Context.Value(key)
}

// AfterFunc arranges for f to run when the context is done. The standard package context looks for this
// method when it derives a context. With it, derived contexts need no extra goroutine, and are canceled
// with the same error.
func (c *limited) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.wait(true), f) }
