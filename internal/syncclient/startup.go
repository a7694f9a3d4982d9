package syncclient

import (
	"context"
	"errors"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// The cache of a restarted process may admit callers that were revoked in the meantime. The process therefore begins to
// serve only when a leader has confirmed its version, when no node has contact with a leader, or after StartupPatience.

const (
	// StartupPatience is the longest time for which a process withholds its cached version.
	StartupPatience = 2 * time.Second
	// firstChoicePatience keeps one hung node from using up StartupPatience.
	firstChoicePatience = StartupPatience / 8
)

// ErrStarting describes a process that has not begun to serve.
var ErrStarting = errors.New("asking the nodes for a newer version than the stored one")

// Started returns a channel that is closed when the process may begin to serve.
func (c *Client) Started() <-chan struct{} { return c.started }

// CheckStarted returns ErrStarting until the process may begin to serve.
func (c *Client) CheckStarted() error {
	select {
	case <-c.started:
		return nil
	default:
		return ErrStarting
	}
}

func (c *Client) start() {
	c.startOnce.Do(func() {
		if c.cfg.Start != nil {
			c.cfg.Start()
		}
		close(c.started)
	})
}

// beginStartup arranges the call of Config.Start, and returns the server for the first stream. It prefers the given server,
// because all clients would otherwise gather at the fastest node. Config.Start is not called after end has returned.
func (c *Client) beginStartup(ctx context.Context, preferred string) (server string, end func()) {
	if c.set.index == 0 {
		c.start()
		return preferred, func() {}
	}
	c.unconfirmedSince.Store(c.set.index + 1)
	on := c.cfg.Sched
	ctx, cancel := context.WithCancel(ctx)
	timer := sched.NewGroup(on, 1)
	timer.Go(func() {
		defer cancel()
		if on.Wait(ctx, StartupPatience, c.started) == sched.Late {
			c.start()
		}
	})
	end = func() {
		cancel()
		timer.Wait()
	}

	asking, stopAsking := sched.WithTimeout(ctx, on, firstChoicePatience, nil)
	defer stopAsking()
	if c.hasContact(asking, preferred) {
		return preferred, end
	}
	if other, found := c.firstInContact(ctx, c.Servers(), ""); found {
		return other, end
	}
	if ctx.Err() == nil {
		c.start()
	}
	return preferred, end
}
