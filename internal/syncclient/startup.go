package syncclient

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// The cache of a restarted process may admit callers that were revoked in the meantime. The process therefore begins to
// serve only when a leader has confirmed its version, or after StartupPatience. If no node has contact with a leader, the
// newest version of any node is enough.

const (
	// StartupPatience is the longest time for which a process withholds its cached version.
	StartupPatience = 2 * time.Second
	// firstChoicePatience keeps one hung node from using up StartupPatience.
	firstChoicePatience = StartupPatience / 8
	// searchPatience leaves time to fetch a version from a node that has no contact with a leader.
	searchPatience = StartupPatience / 2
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

	return c.chooseFirstServer(ctx, preferred), end
}

func (c *Client) chooseFirstServer(ctx context.Context, preferred string) string {
	on := c.cfg.Sched
	searching, stopSearch := context.WithCancel(ctx)
	defer stopSearch()
	on.Go(func() {
		for pause := searchPatience; on.Wait(searching, pause) == sched.Late; pause = searchPatience / 20 {
			if server, _ := c.newest.get(); server != "" {
				stopSearch()
			}
		}
	})
	asking, stopAsking := sched.WithTimeout(ctx, on, firstChoicePatience, nil)
	defer stopAsking()
	if c.hasContact(asking, preferred) {
		return preferred
	}
	if other, found := c.firstInContact(searching, c.Servers(), ""); found {
		return other
	}
	server, version := c.newest.get()
	c.startsWithoutLeader = searching.Err() == nil
	mayBeNewer := server != "" && (version == 0 || version > c.set.index)
	if c.startsWithoutLeader && !mayBeNewer {
		c.start()
	}
	return cmp.Or(server, preferred)
}

// newestServer remembers which server of the client's cluster has reported the newest version. It is safe for concurrent use.
type newestServer struct {
	mu      sync.Mutex
	address string
	// version is 0 if the server's release reports none.
	version uint64
}

func (n *newestServer) note(address string, version uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.address == "" || version > n.version {
		n.address = address
		n.version = version
	}
}

func (n *newestServer) get() (address string, version uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.address, n.version
}
