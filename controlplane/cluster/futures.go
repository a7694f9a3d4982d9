package cluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// futureWaiter tracks the goroutines that are blocked waiting for a raft future. A wait on a future cannot be
// canceled, and raft never completes some futures when it shuts down.
type futureWaiter struct {
	mu     sync.Mutex
	closed bool
	group  sync.WaitGroup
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
