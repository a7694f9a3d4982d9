package egress

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"syscall"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/relay"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

const (
	portHTTP  = 80
	portHTTPS = 443
)

// serveTunnel serves a CONNECT request.
func (g *Guard) serveTunnel(w http.ResponseWriter, r *http.Request, host string) {
	var server net.Conn
	if g.kindOf(host) == openHost {
		var err error
		if server, err = g.internet.dial(r.Context(), r.Host); err != nil {
			g.writeUnreachable(w, r, err)
			return
		}
		defer server.Close()
	}
	conn, buffer, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	// The server's own reader would cancel the request's context as soon as a read times out.
	early, _ := buffer.Peek(buffer.Reader.Buffered())
	client := newStream(conn)
	client.unread(early)
	// If the client is gone, the next read fails.
	_, _ = io.WriteString(conn, "HTTP/1.1 200 Connection established\r\n\r\n")
	if server == nil {
		g.terminate(r.Context(), client, host)
		return
	}
	g.inspect(r.Context(), client, newStream(server), false)
}

func (g *Guard) interception(ctx context.Context) intercept.Config {
	log := slog.New(slog.NewTextHandler(g.config.Log, &slog.HandlerOptions{Level: slog.LevelError}))
	// The other hosts keep their addresses, because Git may fetch from them over SSH.
	isLocal := func(name string) bool { return g.kindOf(name).isServed() || g.kindOf(name) == stageHost }
	route := func(to netip.AddrPort) (intercept.Route, bool, error) { return g.route(ctx, to) }
	return vpcclient.InterceptServices(ctx, log, isLocal, route)
}

// route leads an intercepted connection through this process. The address alone does not show whether the connection
// is for AWS, because a program may have its own resolver or its own proxy.
func (g *Guard) route(ctx context.Context, to netip.AddrPort) (_ intercept.Route, redirected bool, err error) {
	isWeb := to.Port() == portHTTP || to.Port() == portHTTPS
	switch {
	case to.String() == g.address, to.String() == g.endpoint.Host, netx.IsSimulatedLoopback(to.Addr()):
		return intercept.Route{}, false, nil
	case g.kindOf(to.Addr().String()) == metadataHost:
		err = refusal(metadataHost, to.Addr().String())
	case to.Addr() == vpcclient.ServicesAddress && !isWeb:
		err = fmt.Errorf("a connection to port %d of a host of AWS was refused: "+
			"leave that step out, or permit it with --allow-host", to.Port())
	}
	if err != nil {
		g.warn(err)
		return intercept.Route{}, false, err
	}
	listener, err := listenOnLoopback()
	if err != nil {
		return intercept.Route{}, false, err
	}
	var server net.Conn
	if !isWeb {
		// On other ports the server may speak first, and scripts wait for such ports to open.
		if server, err = dialDirectly(ctx, to.String()); err != nil {
			listener.Close()
			if errors.Is(err, syscall.ECONNREFUSED) {
				// The program's own attempt gives it the same error.
				err = nil
			}
			return intercept.Route{}, false, err
		}
	}
	go g.serveIntercepted(ctx, listener, to, server)
	return intercept.Route{To: listener.Addr().(*net.TCPAddr).AddrPort()}, true, nil
}

// serveIntercepted serves the only connection of a listener. The server is nil if it has not been dialed yet.
func (g *Guard) serveIntercepted(ctx context.Context, listener *net.TCPListener, to netip.AddrPort, server net.Conn) {
	if server != nil {
		defer server.Close()
	}
	listener.SetDeadline(time.Now().Add(connectTimeout))
	conn, err := listener.Accept()
	listener.Close()
	if err != nil {
		return
	}
	client := newStream(conn)
	if server != nil {
		g.inspect(ctx, client, newStream(server), to.Addr().IsLoopback())
		return
	}
	host := client.peekHost()
	if g.kindOf(host) != openHost {
		g.terminate(ctx, client, host)
		return
	}
	server, err = dialDirectly(ctx, to.String())
	if err != nil && host != "" && to.Addr().Is6() {
		// The program believes that it is connected, so it will not fall back to IPv4 by itself.
		server, err = dialDirectly(ctx, net.JoinHostPort(host, strconv.Itoa(int(to.Port()))))
	}
	if err != nil {
		netx.Reset(conn)
		return
	}
	defer server.Close()
	join(ctx, client, server)
}

// inspect relays a connection, unless the client's first message is for a host of AWS.
func (g *Guard) inspect(ctx context.Context, client, server *stream, isLocalServer bool) {
	if client.speaksBefore(server) {
		host := client.peekHost()
		// Under postern vpc exec, the names of deployed APIs and load balancers lead to servers on this machine.
		if kind := g.kindOf(host); kind.isServed() || kind != openHost && !isLocalServer {
			if client.proxyHeader != nil && server.RemoteAddr().String() != g.address {
				g.internet.useProxy(host, server.RemoteAddr().String(), client.proxyHeader)
			}
			server.Close()
			g.terminate(ctx, client, host)
			return
		}
	}
	join(ctx, client, server)
}

// join relays a connection until either side or the context ends.
func join(ctx context.Context, client, server net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() {
		client.Close()
		server.Close()
	})()
	relay.Both(client, client, server, 0)
}

// terminate hands a connection for a host to the HTTP server.
func (g *Guard) terminate(ctx context.Context, client *stream, host string) {
	var conn net.Conn = client
	if client.startsTLS() {
		issue := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return g.ca.Issue(host) }
		secure := tls.Server(client, &tls.Config{GetCertificate: issue})
		if err := secure.HandshakeContext(ctx); err != nil {
			if ctx.Err() == nil {
				g.reportHandshake(host, err)
			}
			client.Close()
			return
		}
		conn = secure
	}
	// Serve returns at once, and the server keeps the connection.
	if err := g.server.Serve(&singleListener{conn: conn}); errors.Is(err, http.ErrServerClosed) {
		conn.Close()
	}
}

func (g *Guard) reportHandshake(host string, cause error) {
	err := fmt.Errorf("a connection to %q was stopped, and the program did not accept Postern's certificate (%w): "+
		"let it use AWS_ENDPOINT_URL or AWS_CA_BUNDLE, or permit a download with --allow-host", host, cause)
	// A client also drops the connections that it no longer needs.
	isDropped := errors.Is(cause, io.EOF) || errors.Is(cause, syscall.ECONNRESET) || errors.Is(cause, syscall.EPIPE)
	if g.kindOf(host) == apiHost && !isDropped {
		g.fail(err)
		return
	}
	g.warn(err)
}

// singleListener accepts one connection that exists already.
type singleListener struct {
	conn     net.Conn
	accepted bool
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }

func (*singleListener) Close() error { return nil }
