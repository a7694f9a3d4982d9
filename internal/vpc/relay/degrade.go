package relay

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"

	"github.com/posternhq/postern/internal/outage"
)

// Draw decides what happens to a request, of which it gets the first bytes.
type Draw func(beginning []byte, inHandshake bool) outage.Effect

// Degrade applies outages to a connection to a server. It does not parse requests, so a request is taken to begin when the
// client sends first, or after the server has sent something.
func Degrade(ctx context.Context, server net.Conn, client io.Writer, draw Draw) net.Conn {
	return &degradedConn{Conn: server, ctx: ctx, client: client, draw: draw}
}

type degradedConn struct {
	net.Conn
	ctx    context.Context
	client io.Writer
	draw   Draw
	// inRequest is set from the start of a request until the target responds.
	inRequest atomic.Bool
	// cutter is nil unless the response to the current request breaks.
	cutter atomic.Pointer[outage.Cutter]
	// dropping is set once a request was dropped. Later bytes would be out of order, so they are dropped too.
	dropping bool
	// encrypted is set if the client's first bytes begin a TLS handshake.
	encrypted, started bool
}

// TLSHandshakeRecord is the first byte of a TLS connection.
const TLSHandshakeRecord = 0x16

var errInjected = errors.New("an outage has replaced the response")

func (c *degradedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		cutter := c.cutter.Load()
		c.inRequest.Store(false)
		if cutter != nil {
			if arriving, broken := cutter.Pass(n); broken != nil {
				return arriving, broken
			}
		}
	}
	return n, err
}

func (c *degradedConn) Write(p []byte) (int, error) {
	if !c.started {
		c.started = true
		c.encrypted = bytes.HasPrefix(p, []byte{TLSHandshakeRecord})
	}
	if !c.dropping && !c.inRequest.Swap(true) {
		inHandshake := c.encrypted && bytes.HasPrefix(p, []byte{TLSHandshakeRecord})
		c.cutter.Store(nil)
		switch effect := c.draw(p, inHandshake); {
		case effect.Dropped:
			c.dropping = true
		case !effect.Wait(c.ctx):
			return 0, c.ctx.Err()
		case effect.Status != 0:
			return 0, c.respond(effect.Status)
		case effect.Refuses():
			return 0, effect.Err()
		case effect.Break != nil:
			c.cutter.Store(&outage.Cutter{Effect: effect})
		}
	}
	if c.dropping {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// respond sends the client a response, unless the client has encrypted the connection to the target. It returns the
// error that ends the connection.
func (c *degradedConn) respond(status int) error {
	if c.encrypted {
		return errInjected
	}
	response := outage.Response(status)
	response.Close = true
	return errors.Join(errInjected, ErrAnswered, response.Write(c.client))
}

func (c *degradedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (c *degradedConn) NetConn() net.Conn { return c.Conn }
