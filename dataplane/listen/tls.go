package listen

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"

	"github.com/posternhq/postern/dataplane/http1"
	"github.com/posternhq/postern/dataplane/vpce"
)

// tlsConfigs holds the TLS configurations for VPC endpoints and for the public listener. As on AWS, VPC
// endpoints accept only HTTP/1.1, and only TLS 1.2 unless the settings allow later versions (API Gateway
// Developer Guide, "Private REST APIs in API Gateway").
type tlsConfigs struct {
	outer   *tls.Config
	narrow  *tls.Config
	wide    *tls.Config
	public  *tls.Config
	widened atomic.Bool
}

// oneAtATime lists the ALPN names of the HTTP/1 protocols. It includes http/1.0 because "curl -0" offers
// nothing else.
var oneAtATime = []string{"http/1.1", "http/1.0"}

func newTLSConfigs(certificates func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tlsConfigs {
	c := &tlsConfigs{
		narrow: &tls.Config{
			MinVersion:     tls.VersionTLS12,
			MaxVersion:     tls.VersionTLS12,
			NextProtos:     oneAtATime,
			GetCertificate: certificates,
		},
		wide:   &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: oneAtATime, GetCertificate: certificates},
		public: &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: append([]string{"h2"}, oneAtATime...), GetCertificate: certificates},
	}
	// The server name that the client sends (SNI) only selects the certificate. It has no influence on
	// which VPC endpoint the connection is attributed to; that was decided before the first byte was read.
	c.outer = &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: c.choose, GetCertificate: certificates}
	return c
}

func (c *tlsConfigs) widen(on bool) { c.widened.Store(on) }

func (c *tlsConfigs) choose(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	conn, ok := hello.Conn.(*vpce.Conn)
	if !ok || conn.Arrival() == nil {
		return nil, vpce.ErrNotAdmitted
	}
	switch {
	case !conn.Arrival().Private():
		return c.public, nil
	case c.widened.Load():
		return c.wide, nil
	}
	return c.narrow, nil
}

// withConn is the http.Server's ConnContext hook, which lets requests find their connection's origin. The
// lookup is deferred, because for a connection from a trusted proxy the PROXY header has not been read yet
// at this point.
func withConn(ctx context.Context, c net.Conn) context.Context {
	ctx = http1.ConnContext(ctx, c)
	if t, ok := c.(interface{ NetConn() net.Conn }); ok {
		if v, ok := t.NetConn().(*vpce.Conn); ok {
			return WithArrival(ctx, v.Arrival)
		}
	}
	return ctx
}
