package relay

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"github.com/posternhq/postern/internal/outage"
)

// Gate holds back the bytes of connections while it is shut, as a network does that drops their packets. The bytes arrive
// when it opens, because TCP repeats them. The zero Gate is open. It is safe for concurrent use.
type Gate struct {
	// OnHold, if set, is called whenever the gate begins to hold bytes back.
	OnHold func()

	// waiting is the number of bytes that are held back.
	waiting atomic.Int64
	mu      sync.Mutex
	// opened is nil while the gate is open, and is closed when the gate opens.
	opened chan struct{}
}

// Set shuts or opens the gate.
func (g *Gate) Set(shut bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case shut && g.opened == nil:
		g.opened = make(chan struct{})
	case !shut && g.opened != nil:
		close(g.opened)
		g.opened = nil
	}
}

// IsHolding reports whether bytes wait at the gate.
func (g *Gate) IsHolding() bool { return g.waiting.Load() > 0 }

// Wait waits until the gate is open. It gives up when ctx ends, or after outage.Silence.
func (g *Gate) Wait(ctx context.Context) error { return g.wait(ctx, 0) }

// wait is Wait for a number of bytes. The end of a connection has none, and is not reported: either side may close an
// idle connection that nobody needs.
func (g *Gate) wait(ctx context.Context, size int) error {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened == nil {
		return nil
	}
	g.waiting.Add(int64(size))
	defer g.waiting.Add(-int64(size))
	if size > 0 && g.OnHold != nil {
		g.OnHold()
	}
	ctx, cancel := context.WithTimeout(ctx, outage.Silence)
	defer cancel()
	select {
	case <-opened:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Guard returns a connection that passes neither bytes nor their end while the gate is shut. onWrite gets the bytes of
// each write first, and onClose is called once. Both may be nil.
func (g *Gate) Guard(conn net.Conn, onWrite func([]byte), onClose func()) net.Conn {
	ctx, cancel := context.WithCancel(context.Background())
	if onClose != nil {
		context.AfterFunc(ctx, onClose)
	}
	return &guardedConn{Conn: conn, wait: func(size int) error { return g.wait(ctx, size) }, stopWaiting: cancel, onWrite: onWrite}
}

type guardedConn struct {
	net.Conn
	wait        func(size int) error
	stopWaiting func()
	onWrite     func([]byte)
}

func (c *guardedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if gaveUp := c.wait(n); gaveUp != nil {
		return 0, gaveUp
	}
	return n, err
}

func (c *guardedConn) Write(p []byte) (int, error) {
	if c.onWrite != nil {
		c.onWrite(p)
	}
	if err := c.wait(len(p)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// CloseWrite half-closes the connection, which Both needs.
func (c *guardedConn) CloseWrite() error {
	if err := c.wait(0); err != nil {
		return err
	}
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

func (c *guardedConn) Close() error {
	c.stopWaiting()
	return c.Conn.Close()
}

// NetConn returns the underlying connection, for netx.Reset.
func (c *guardedConn) NetConn() net.Conn { return c.Conn }
