package vpcclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/relay"
)

// Config configures a Proxy.
type Config struct {
	Network netx.Network
	// Addr is the host:port to listen on. It must be a loopback address unless Guests is set, because a
	// client of the proxy can pose as a host in any VPC, and can reach whatever this machine reaches.
	Addr string
	// Guests means that clients may be on other machines. The proxy then connects only to the cluster's own
	// servers: not to other listeners on this machine, nor to networks that this machine can reach.
	Guests bool
	// Resolve returns the network configuration of a client at the given location, and registers the client
	// if necessary. The result is cached for two seconds.
	Resolve func(ctx context.Context, where Where) (Placement, error)
	// IsMeasured is true if the clients' times are being measured. They then never wait long for a newer configuration.
	IsMeasured bool
	// Cache is a client-side DNS cache. If it is nil, every lookup queries the resolver.
	Cache *Cache
	// Services, if set, receives what intercepted programs send to the host names of AWS's services, so
	// that these names never lead to AWS. Other names then resolve even if the cluster's DNS is down.
	Services *Services
	// Offline, if set, keeps the DNS queries of intercepted programs in the cluster. It requires Services.
	Offline *Offline
	// Default is the network location, in the syntax of Where, of clients that send no user name. If it is
	// empty, they are refused.
	Default string
	// Failed, if set, is called with the reason why a client got no connection, before the client gets its
	// reply. It is called only once for each combination of client location, target and kind of failure.
	Failed func(error)
	// ActivityLog, if set, receives each Activity as a line of JSON. It must be safe for concurrent use.
	ActivityLog io.Writer
	// Flows, if set, records connections and lookups, and applies outages to them. The caller runs it.
	Flows *flow.Reporter
	// Function is the ARN under which Flows records the client, if the client is a function.
	Function string
	// IsExempt, if set, reports whether Flows must ignore the connections to an address outside the simulation.
	IsExempt func(netip.AddrPort) bool
	// IsAPI, if set, reports whether an address is that of the cluster's API. Intercepted programs then connect to it from
	// their own addresses.
	IsAPI  func(netip.AddrPort) bool
	Logger *slog.Logger
}

const (
	maxConns = 1024
	// handshakeTimeout bounds the proxy protocol, placementTimeout the call of Resolve, which
	// may wait for edges, and dialTimeout the name lookup and the connection.
	handshakeTimeout = 10 * time.Second
	placementTimeout = 30 * time.Second
	dialTimeout      = 20 * time.Second
	// idleTimeout is how long a connection may be idle in both directions before the
	// proxy closes it.
	idleTimeout = 15 * time.Minute
	// placementMaxAge is how long a client's network configuration (Placement) is used for DNS queries and for
	// connections to the internet. Connections into the simulated network fetch it again.
	placementMaxAge = 2 * time.Second
	// placementRetention is how long a client's network configuration stays cached after it was last fetched, as
	// a fallback for when the control plane is down. Edges and resolvers continue to serve the client
	// meanwhile.
	placementRetention = time.Hour
)

// Proxy is a SOCKS5 and HTTP CONNECT proxy for local programs.
type Proxy struct {
	cfg      Config
	log      *slog.Logger
	listener net.Listener
	flight   singleflight.Group
	answers  answerCache
	origins  origins
	used     atomic.Bool
	// resolverRetryTimeout is how long to retry an unreachable resolver.
	resolverRetryTimeout time.Duration
	// slots limits the number of connections.
	slots chan struct{}

	mu         sync.Mutex
	ended      bool
	placements map[string]cachedPlacement
	// reportedFailures is the set of failures that were already reported to cfg.Failed.
	reportedFailures map[failureKey]bool
	conns            map[net.Conn]struct{}
}

// New returns a Proxy that does not listen yet.
func New(cfg Config) (*Proxy, error) {
	if cfg.Network == nil || cfg.Resolve == nil || cfg.Logger == nil {
		return nil, errors.New("vpcclient: Network, Resolve and Logger are required")
	}
	if cfg.Default != "" {
		if _, err := parseWhere(cfg.Default); err != nil {
			return nil, err
		}
	}
	p := &Proxy{
		cfg:                  cfg,
		log:                  cfg.Logger.With("component", "vpcclient"),
		answers:              answerCache{cache: cfg.Cache},
		resolverRetryTimeout: ResolverRetryTimeout,
		slots:                make(chan struct{}, maxConns),
		placements:           map[string]cachedPlacement{},
		reportedFailures:     map[failureKey]bool{},
		conns:                map[net.Conn]struct{}{},
	}
	if cfg.Services != nil {
		// Do not retry an unreachable resolver. The cluster may have no DNS server, and this machine's name
		// server is asked next anyway.
		p.resolverRetryTimeout = 0
	}
	return p, nil
}

// Listen binds the address and returns it. Calling it is optional: it makes the
// address known before Run, which accepts the connections.
func (p *Proxy) Listen(ctx context.Context) (addr string, err error) {
	if p.listener != nil {
		return p.listener.Addr().String(), nil
	}
	ln, err := p.cfg.Network.Listen(ctx, "tcp", p.cfg.Addr)
	if err != nil {
		return "", fmt.Errorf("listen for programs: %w", err)
	}
	addr = ln.Addr().String()
	if at, err := netip.ParseAddrPort(addr); err == nil && !p.cfg.Guests && !at.Addr().Unmap().IsLoopback() {
		ln.Close()
		return "", fmt.Errorf("listen for programs at %s: must be on loopback, since everyone who reaches the proxy could use this machine's network", addr)
	}
	p.listener = ln
	return addr, nil
}

// Used reports whether a program has connected to the proxy.
func (p *Proxy) Used() bool { return p.used.Load() }

// Run serves until ctx ends; it then closes all connections.
func (p *Proxy) Run(ctx context.Context) error {
	if _, err := p.Listen(ctx); err != nil {
		return err
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		p.listener.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.ended = true
		for c := range p.conns {
			c.Close()
		}
	})
	defer stop()
	for {
		conn, err := netx.Accept(p.listener)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("accept program: %w", err)
		}
		p.used.Store(true)
		select {
		case p.slots <- struct{}{}:
		default:
			conn.Close()
			continue
		}
		serving.Go(func() {
			defer func() { <-p.slots }()
			p.trackConn(conn)
			defer p.closeConn(conn)
			p.serveClient(ctx, conn)
		})
	}
}

// trackConn registers a connection for Run to close at shutdown.
func (p *Proxy) trackConn(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[c] = struct{}{}
	if p.ended {
		c.Close()
	}
}

func (p *Proxy) closeConn(c net.Conn) {
	c.Close()
	p.mu.Lock()
	delete(p.conns, c)
	p.mu.Unlock()
}

// protocol replies to a request in a proxy protocol.
type protocol interface {
	// writeSuccess tells the client that the connection is established.
	writeSuccess(w io.Writer, local netip.AddrPort) error
	// writeFailure tells the client why the connection failed.
	writeFailure(w io.Writer, err error)
}

// connectRequest is a proxy client's request for a connection to a host.
type connectRequest struct {
	// user is the proxy user name, or empty if the client sent none.
	user string
	// host is the target's host name or IP address.
	host string
	port uint16
	// isIntercepted is set if a stand-in relays the connection of an intercepted program.
	isIntercepted bool
}

func (p *Proxy) serveClient(ctx context.Context, conn net.Conn) {
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	in := bufio.NewReaderSize(conn, maxRequest)
	first, err := in.Peek(1)
	if err != nil {
		return
	}
	var d connectRequest
	var proto protocol
	if first[0] == socksVersion {
		d, err = readSOCKS(in, conn, p.cfg.Default != "")
		proto = socks{}
	} else {
		d, err = readConnect(in, p.cfg.Default != "")
		proto = httpConnect{}
	}
	if err != nil {
		p.reportFailure(ctx, d, err)
		proto.writeFailure(conn, err)
		p.log.Debug("proxy request refused", "error", err)
		return
	}
	p.connectAndRelay(ctx, conn, in, d, proto)
}

// connectAndRelay opens the requested connection and relays it. in is the buffered reader of the
// client's connection.
func (p *Proxy) connectAndRelay(ctx context.Context, conn net.Conn, in *bufio.Reader, d connectRequest, proto protocol) {
	conn.SetDeadline(time.Time{})
	p.logActivity(Activity{Connect: d.host})
	out, err := p.dialTarget(ctx, d)
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if err != nil {
		p.reportFailure(ctx, d, err)
		proto.writeFailure(conn, err)
		p.log.Debug("can't connect program", "user", d.user, "host", d.host, "port", d.port, "error", err)
		return
	}
	p.trackConn(out)
	defer p.closeConn(out)
	local, _ := netip.ParseAddrPort(out.LocalAddr().String())
	if proto.writeSuccess(conn, local) != nil {
		return
	}
	conn.SetDeadline(time.Time{})
	relay.Both(conn, in, out, idleTimeout)
}
