package balancer

import (
	"bufio"
	"net"
	"sync/atomic"

	"github.com/posternhq/postern/dataplane/simpath"
)

// linkConn is a connection from a VPC link. Its first Read removes the link's announcement of zones.
type linkConn struct {
	net.Conn
	in *bufio.Reader
	// zones is nil until the first bytes have arrived.
	zones atomic.Pointer[[]string]
}

func newLinkConn(conn net.Conn) *linkConn { return &linkConn{Conn: conn, in: bufio.NewReader(conn)} }

func (c *linkConn) Read(p []byte) (int, error) {
	if c.zones.Load() == nil {
		zones, err := simpath.ReadZones(c.in)
		if err != nil {
			return 0, err
		}
		c.zones.Store(&zones)
	}
	return c.in.Read(p)
}

func (c *linkConn) CloseWrite() error { return closeWrite(c.Conn) }
func (c *linkConn) NetConn() net.Conn { return c.Conn }

// metZones returns the degraded zones that the requests have met before the link. A nil linkConn has none.
func (c *linkConn) metZones() []string {
	if c == nil || c.zones.Load() == nil {
		return nil
	}
	return *c.zones.Load()
}
