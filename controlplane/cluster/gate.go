package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var errGateShut = errors.New("the transport is closed while the disk is not responding")

// gatedStreamLayer is a raft.StreamLayer that can cut this node off from its peers. Shutting the gate closes every
// connection and prevents new ones. This is the only way to silence a leader with a hung disk, because raft
// keeps sending heartbeats while its main loop waits for the disk.
//
// Each connection begins with the ID of the intended node, and a node with another ID closes it. Raft does
// not check which node it has reached. If an address moved from one member to another, a leader could
// otherwise count one node's acknowledgment twice.
type gatedStreamLayer struct {
	inner   raft.StreamLayer
	self    string
	address net.Addr

	// accepted counts the accepted connections that their handlers have not closed.
	accepted sync.WaitGroup

	// peerClosed has capacity 1, and signals that a peer ended a connection.
	peerClosed chan struct{}

	mu    sync.Mutex
	shut  bool
	conns map[*gatedConn]struct{}
}

func newGatedStreamLayer(inner raft.StreamLayer, self, advertised string) *gatedStreamLayer {
	return &gatedStreamLayer{
		inner:      inner,
		self:       self,
		address:    advertisedAddr(advertised),
		peerClosed: make(chan struct{}, 1),
		conns:      make(map[*gatedConn]struct{}),
	}
}

// advertisedAddr is the advertised address, which may differ from the listener's.
type advertisedAddr string

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }

// Accept implements raft.StreamLayer.
func (g *gatedStreamLayer) Accept() (net.Conn, error) {
	for {
		c, err := g.inner.Accept()
		if err != nil {
			return nil, err
		}
		if c, err := g.trackConn(c, true); err == nil {
			return c, nil
		}
	}
}

// Dial implements raft.StreamLayer. The target is a plain address or "id@address". In the second form, only
// the node with that ID accepts the connection.
func (g *gatedStreamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if g.isShut() {
		return nil, errGateShut
	}
	id, address := splitDialTarget(to)
	c, err := g.inner.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	if id != "" {
		if err := writePreamble(c, id, timeout); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return g.trackConn(c, false)
}

// Close implements raft.StreamLayer.
func (g *gatedStreamLayer) Close() error { return g.inner.Close() }

// Addr implements raft.StreamLayer.
func (g *gatedStreamLayer) Addr() net.Addr { return g.address }

func (g *gatedStreamLayer) trackConn(c net.Conn, accepted bool) (net.Conn, error) {
	gc := &gatedConn{Conn: c, gate: g, accepted: accepted}
	g.mu.Lock()
	shut := g.shut
	if !shut {
		g.conns[gc] = struct{}{}
		if accepted {
			g.accepted.Add(1)
		}
	}
	g.mu.Unlock()
	if shut {
		return nil, errors.Join(errGateShut, c.Close())
	}
	return gc, nil
}

func (g *gatedStreamLayer) isShut() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.shut
}

func (g *gatedStreamLayer) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut = false
}

// close shuts the gate and closes all its connections.
func (g *gatedStreamLayer) close() {
	g.mu.Lock()
	g.shut = true
	conns := slices.Collect(maps.Keys(g.conns))
	g.mu.Unlock()
	for _, c := range conns {
		// Ignore the error. The goroutine that uses the connection gets an error from its next read or
		// write.
		_ = c.Conn.Close()
	}
}

// waitForHandlers blocks until all requests from peers have been handled. The caller must shut the gate first.
//
// Call waitForHandlers before closing the log. Raft may still be handling a heartbeat after its Shutdown has returned,
// and panics if the log is closed by then.
func (g *gatedStreamLayer) waitForHandlers() { g.accepted.Wait() }

// gatedConn is a raft connection that the gate can close. It is used by one goroutine at a time.
type gatedConn struct {
	net.Conn
	gate         *gatedStreamLayer
	accepted     bool
	preambleRead bool

	// deadline is the deadline that raft set for the current request and its response.
	deadline    time.Time
	idleTimeout time.Duration
	// sent is the number of bytes written since SetDeadline or extendReadDeadline last ran.
	sent int
}

const (
	// writeChunkSize is the size of the chunks in which Write sends data. Each chunk gets a new deadline, so a
	// slow transfer continues as long as it makes progress.
	writeChunkSize = 64 << 10
	// minLinkBytesPerSecond is the slowest network speed, in bytes per second, that deadlines allow for. Write can
	// return while megabytes are still in this machine's send buffers, so the deadline for the response
	// includes the time to send them at this speed.
	minLinkBytesPerSecond = 64 << 10
	// maxIdleTimeout limits how long the transfer of a raft snapshot may make no progress. Raft's own
	// deadline for a large snapshot is an hour.
	maxIdleTimeout = 20 * time.Second
)

// SetDeadline is called by raft at the start of an exchange. Raft's deadline for log entries does not
// depend on their size, so gatedConn extends the deadline as long as the transfer makes progress.
func (c *gatedConn) SetDeadline(t time.Time) error {
	c.deadline = t
	c.idleTimeout = min(time.Until(t), maxIdleTimeout)
	c.sent = 0
	return c.Conn.SetDeadline(t)
}

// Write extends the deadline with each part that is written.
func (c *gatedConn) Write(b []byte) (n int, err error) {
	if c.deadline.IsZero() {
		return c.Conn.Write(b)
	}
	for n < len(b) && err == nil {
		if err = c.Conn.SetWriteDeadline(time.Now().Add(c.idleTimeout)); err != nil {
			break
		}
		var written int
		written, err = c.Conn.Write(b[n:min(n+writeChunkSize, len(b))])
		n, c.sent = n+written, c.sent+written
	}
	return n, err
}

// extendReadDeadline extends the deadline, so that the peer has time to receive and store the data that was sent, and to
// respond.
func (c *gatedConn) extendReadDeadline() error {
	if c.deadline.IsZero() || c.sent == 0 {
		return nil
	}
	until := time.Now().Add(c.idleTimeout + time.Duration(c.sent)*time.Second/minLinkBytesPerSecond)
	c.sent = 0
	if until.Before(c.deadline) {
		until = c.deadline
	}
	return c.Conn.SetReadDeadline(until)
}

// Read reads from the connection. On an accepted connection, the first call checks the preamble, which
// names the node that the peer meant to reach. Accept cannot do that check, because waiting for one peer
// would block all others.
func (c *gatedConn) Read(b []byte) (int, error) {
	if c.accepted && !c.preambleRead {
		if err := readPreamble(c.Conn, c.gate.self); err != nil {
			return 0, err
		}
		c.preambleRead = true
	}
	if err := c.extendReadDeadline(); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(b)
	if err != nil && c.accepted {
		trySignal(c.gate.peerClosed)
	}
	return n, err
}

// Close closes the connection. Raft calls it; the gate closes the underlying connection directly.
func (c *gatedConn) Close() error {
	c.gate.mu.Lock()
	_, open := c.gate.conns[c]
	delete(c.gate.conns, c)
	c.gate.mu.Unlock()
	if open && c.accepted {
		defer c.gate.accepted.Done()
	}
	return c.Conn.Close()
}

const preambleVersion = 1

// writePreamble writes the version, the length of the id, and the id.
func writePreamble(c net.Conn, id string, timeout time.Duration) error {
	if len(id) > math.MaxUint8 {
		return fmt.Errorf("id %q is too long", id)
	}
	if err := c.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := c.Write(append([]byte{preambleVersion, byte(len(id))}, id...)); err != nil {
		return err
	}
	return c.SetWriteDeadline(time.Time{})
}

// readPreamble checks that the connection is intended for this node.
func readPreamble(c io.Reader, self string) error {
	var head [2]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		// The error is io.EOF if the peer was only probing the address.
		return err
	}
	if head[0] != preambleVersion {
		return fmt.Errorf("connection of unknown version %d", head[0])
	}
	id := make([]byte, head[1])
	if _, err := io.ReadFull(c, id); err != nil {
		return fmt.Errorf("read the target of a connection: %w", err)
	}
	if string(id) != self {
		return fmt.Errorf("connection for node %q reached node %q", id, self)
	}
	return nil
}
