package processes

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/relay"
)

// apiBalancer is a TCP load balancer that gives clients a single API address. It passes each connection to a node
// that has contact with the leader, so that clients need not know which nodes are healthy.
//
// It copies bytes, whatever their protocol. If a node becomes unhealthy, its connections are closed and
// their clients reconnect.
type apiBalancer struct {
	// nodes lists the nodes that may be asked, in order of preference.
	nodes func() []*member
	// proxy is the address that serves CONNECT requests.
	proxy string
	// faultRoutes is the address that serves the requests for faults.
	faultRoutes string
	timing      liveness.Source
	log         *slog.Logger

	mu     sync.Mutex
	health map[*member]nodeHealth
	// conns contains the open client connections to each node.
	conns map[*member]map[net.Conn]struct{}
}

const (
	// firstReadTimeout is how long a client may take to send its first bytes.
	firstReadTimeout = 2 * time.Minute
	firstReadBytes   = 4 << 10
	// nodeConnectTimeout is how long a client's connection waits for a reachable node.
	nodeConnectTimeout = 5 * time.Second
)

func newAPIBalancer(nodes func() []*member, proxy, faultRoutes string, timing liveness.Source, log *slog.Logger) *apiBalancer {
	return &apiBalancer{
		nodes:       nodes,
		proxy:       proxy,
		faultRoutes: faultRoutes,
		log:         log,
		health:      map[*member]nodeHealth{},
		conns:       map[*member]map[net.Conn]struct{}{},
		timing:      timing,
	}
}

// run serves the listener until ctx ends.
func (f *apiBalancer) run(ctx context.Context, ln net.Listener) error {
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
	serving.Go(func() { f.watchHealth(ctx) })
	for {
		conn, err := netx.Accept(ln)
		if ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			return nil
		}
		if err != nil {
			return err
		}
		serving.Go(func() { f.serveClient(ctx, conn) })
	}
}

func (f *apiBalancer) serveClient(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	_ = client.SetReadDeadline(time.Now().Add(firstReadTimeout))
	words := make([]byte, firstReadBytes)
	n, err := client.Read(words)
	if err != nil {
		return
	}
	_ = client.SetReadDeadline(time.Time{})
	words = words[:n]
	if bytes.HasPrefix(words, []byte("CONNECT ")) {
		f.relayToAddress(ctx, client, f.proxy, words)
		return
	}
	if !faultRequest().Match(words) {
		words = f.relayToNode(ctx, client, words)
	}
	if words != nil {
		f.relayToAddress(ctx, client, f.faultRoutes, words)
	}
}

// relayToNode passes a client to the best node. It returns like relayUntilFaultRequest.
func (f *apiBalancer) relayToNode(ctx context.Context, client net.Conn, first []byte) (request []byte) {
	to, node, err := f.dialNodeWithRetries(ctx)
	if err != nil {
		f.log.Debug("no node for a client", "error", err)
		return nil
	}
	defer to.Close()
	defer f.trackConn(node, to)()
	if isHTTP2 := bytes.HasPrefix(first, []byte("PRI ")); isHTTP2 {
		relay.Both(client, io.MultiReader(bytes.NewReader(first), client), to, 0)
		return nil
	}
	return relayUntilFaultRequest(client, to, first)
}

func (f *apiBalancer) relayToAddress(ctx context.Context, client net.Conn, address string, first []byte) {
	to, err := dialBackend(ctx, address)
	if err != nil {
		f.log.Debug("no server for a client", "error", err)
		return
	}
	defer to.Close()
	relay.Both(client, io.MultiReader(bytes.NewReader(first), client), to, 0)
}

func dialBackend(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
}

// dialNodeWithRetries connects to the first healthy node or, if there is none, to the first reachable node, which can
// still report its status without a leader. If no node is running, it waits briefly, since a node may
// be restarting.
func (f *apiBalancer) dialNodeWithRetries(ctx context.Context) (net.Conn, *member, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeConnectTimeout)
	defer cancel()
	for {
		conn, node, err := f.dialBestNode(ctx)
		if err == nil {
			return conn, node, nil
		}
		if !sched.Sleep(ctx, pollInterval) {
			return nil, nil, err
		}
	}
}

func (f *apiBalancer) dialBestNode(ctx context.Context) (net.Conn, *member, error) {
	nodes := f.nodes()
	if slices.ContainsFunc(nodes, isAwake) {
		// A paused node accepts connections, but never responds.
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *member) bool { return !isAwake(n) })
	}
	errs := []error{errors.New("no node runs")}
	for _, healthy := range []bool{true, false} {
		for _, n := range nodes {
			if f.isHealthy(n) != healthy || !n.Running() {
				continue
			}
			conn, err := dialBackend(ctx, n.API)
			if err == nil {
				return conn, n, nil
			}
			errs = append(errs, err)
		}
	}
	return nil, nil, errors.Join(errs...)
}

// isAwake reports whether a node runs and is not paused.
func isAwake(n *member) bool {
	paused, _ := n.flags()
	return !paused && n.Running()
}

// isHealthy reports whether new clients may be sent to a node.
func (f *apiBalancer) isHealthy(n *member) bool {
	if paused, leaving := n.flags(); paused || leaving {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.health[n].isFailing
}

// trackConn registers a client's connection to a node, so that it can be closed if the node becomes unhealthy.
// The returned function unregisters it.
func (f *apiBalancer) trackConn(n *member, conn net.Conn) (done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conns[n] == nil {
		f.conns[n] = map[net.Conn]struct{}{}
	}
	f.conns[n][conn] = struct{}{}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.conns[n], conn)
	}
}
