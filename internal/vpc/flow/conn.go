package flow

import (
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/vpc/intercept"
)

// Conn is an open connection of a flow. All methods of a nil Conn do nothing.
type Conn struct {
	reporter *Reporter
	flow     *trackedFlow
	// socket is set if a program holds the connection itself, and warn then gets the reason why it cannot be silenced.
	socket *intercept.Conn
	warn   func(error)
}

// Open registers a connection before it is dialed. If guarded is set, nothing at the destination applies outages, so
// the Reporter silences the connection while one of its carriers is out. Open may then wait for the cluster.
func (r *Reporter) Open(ctx context.Context, k Key, guarded bool) *Conn {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	c := &Conn{reporter: r, flow: r.findOrAddFlow(k)}
	t := c.flow
	t.conns[c] = true
	t.used = time.Now()
	t.count++
	t.guarded = t.guarded || guarded
	r.markChanged(t)
	needsCheck := guarded && !r.noTotalOutage && t.checked != r.epoch
	epoch := r.epoch
	r.mu.Unlock()
	if guarded {
		r.beginWatch()
	}
	if needsCheck {
		// If the cluster does not respond, the flow stays as it was.
		_ = r.checkOutages(ctx, []Key{k}, epoch)
	}
	return c
}

// Await waits while the connection is silenced. It returns an error if ctx ends first.
func (c *Conn) Await(ctx context.Context) error {
	if c == nil {
		return nil
	}
	return c.flow.gate.Wait(ctx)
}

// Close ends the registration.
func (c *Conn) Close() {
	if c == nil {
		return
	}
	c.reporter.mu.Lock()
	defer c.reporter.mu.Unlock()
	c.closeLocked()
}

// closeLocked is Close for a caller that holds the Reporter's lock.
func (c *Conn) closeLocked() {
	r := c.reporter
	delete(c.flow.conns, c)
	delete(r.sockets, c.socket)
	r.markChanged(c.flow)
	if len(c.flow.conns) == 0 && len(r.flows) > 2*maxUnreported+len(r.sockets) {
		// The cluster takes no reports, and the program keeps finding new destinations.
		maps.DeleteFunc(r.flows, func(_ Key, t *trackedFlow) bool { return len(t.conns) == 0 })
		r.dropped = true
	}
}

func (r *Reporter) closeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.flows {
		for c := range t.conns {
			c.closeLocked()
		}
	}
}

// Relayed returns a connection to the destination that records each write, and that is silent during outages. Closing
// it ends the registration.
func (c *Conn) Relayed(out net.Conn) net.Conn {
	if c == nil {
		return out
	}
	return c.flow.gate.Guard(out, func([]byte) { c.markUsed() }, c.Close)
}

func (c *Conn) markUsed() {
	c.reporter.mu.Lock()
	defer c.reporter.mu.Unlock()
	c.flow.used = time.Now()
	c.reporter.markChanged(c.flow)
}

// Follow ties the registration to a socket that a program is about to connect. The registration ends when the program
// has closed the socket. warn is called if an outage cannot silence the socket.
func (c *Conn) Follow(socket *intercept.Conn, warn func(error)) {
	if c == nil {
		return
	}
	c.reporter.mu.Lock()
	defer c.reporter.mu.Unlock()
	c.socket = socket
	c.warn = warn
	c.reporter.sockets[socket] = c
	if c.flow.fault != "" {
		socket.StartSilent()
	}
}

// inspectSockets asks the kernel what programs have done with their sockets, whose bytes do not pass this process.
func (r *Reporter) inspectSockets() {
	r.mu.Lock()
	sockets := slices.Collect(maps.Keys(r.sockets))
	r.mu.Unlock()
	if len(sockets) == 0 {
		return
	}
	states := intercept.Inspect(sockets)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, state := range states {
		c := r.sockets[sockets[i]]
		if state.Sent.After(c.flow.used) {
			c.flow.used = state.Sent
			r.markChanged(c.flow)
		}
		if state.Closed {
			c.closeLocked()
		}
	}
}
