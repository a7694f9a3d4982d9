package cluster

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft"
)

// futureWaiter tracks the goroutines that are blocked waiting for a raft future, because such a wait cannot be canceled.
type futureWaiter struct {
	// down is closed when raft has shut down.
	down chan struct{}

	mu     sync.Mutex
	closed bool
	group  sync.WaitGroup
}

// result waits until raft completes a future, or has shut down. At a shutdown, raft abandons the entries in its queues, and
// never completes their futures. Such a future has the exported field ShutdownCh to end the wait, but raft does not set it, and
// does not export the future's type.
func (c *futureWaiter) result(future raft.Future) error {
	// A future that has failed at once is no pointer, and has no such field.
	if v := reflect.ValueOf(future); v.Kind() == reflect.Pointer {
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(c.down))
	}
	return future.Error()
}

// start calls f in a goroutine, and returns a channel that receives its result.
func (c *futureWaiter) start(f func() error) <-chan error {
	result := make(chan error, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		result <- raft.ErrRaftShutdown
	} else {
		c.group.Go(func() { result <- f() })
	}
	return result
}

// await calls f and waits until f returns or done is closed. If done is closed first, f keeps running in
// the background until raft responds.
func (c *futureWaiter) await(done <-chan struct{}, f func() error) error {
	result := c.start(f)
	select {
	case err := <-result:
		return err
	case <-done:
		select {
		case err := <-result:
			return err
		default:
			return raft.ErrRaftShutdown
		}
	}
}

// close rejects new calls and waits for those in flight.
func (c *futureWaiter) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.group.Wait()
}
