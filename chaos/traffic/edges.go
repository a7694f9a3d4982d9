// Package traffic sends real requests to a user's API and real queries for its DNS names, and turns the
// responses into lines of a history. `postern staleness` and `postern api bench` use it.
//
// Several edges can listen on one address, and the operating system then chooses the edge for each new
// connection. To reach a particular edge, the package keeps its connections open, and learns from the
// response header x-postern-edge which edge each connection leads to.
package traffic

import (
	"context"
	"crypto/x509"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
)

// Dialer opens a connection to an address.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Config configures a Client.
type Config struct {
	Request Request
	// Edges lists the ids of the edges that should serve the request. It is empty if they are unknown.
	Edges []string
	// Addresses lists the addresses at which the edges listen, as HOST:PORT.
	Addresses []string
	// AddressesOf lists the addresses of each edge that serves an endpoint.
	AddressesOf map[string][]string
	// Unserved lists further addresses of the API, at which no edge should listen. Only SearchForEdges uses them.
	Unserved []string
	Dial     Dialer
	// DialShared, if set, connects to the address that real clients use, and that all edges share. Addresses then lists
	// each edge's own address, in the order of Edges.
	DialShared Dialer
	// Roots contains the CA of the edges' certificates.
	Roots *x509.CertPool
	// Timeout is how long to wait for a response. The default is calls.RequestTimeout.
	Timeout time.Duration
}

// Client sends one request, again and again, through the edges. It is safe for concurrent use.
type Client struct {
	cfg       Config
	transport *http.Transport
	counter   *usageCounter
	// name and locate are set by UseName.
	name   string
	locate Locator

	mu sync.Mutex
	// found lists the edges that have responded.
	found []*edge
	// unlisted contains the ids of the edges that have responded although cfg.Edges lacks them.
	unlisted map[string]bool
	// lastEdge is the index in found of the edge that got the last request for AnyEdge.
	lastEdge int
}

// edge holds the open connections to one edge.
type edge struct {
	id string
	// address is the address at which the edge was last reached.
	address string
	idle    []*connection
}

type connection struct {
	*http.ClientConn
	address string
}

// AnyEdge is the argument of Send that spreads requests evenly over the edges.
const AnyEdge = history.Edges

// New returns a client. It opens no connection yet.
func New(cfg Config) *Client {
	if cfg.Timeout == 0 {
		cfg.Timeout = calls.RequestTimeout
	}
	c := &Client{cfg: cfg, counter: &usageCounter{}, unlisted: map[string]bool{}}
	c.transport = &http.Transport{DialContext: cfg.Dial, TLSClientConfig: c.tlsConfig(), DisableCompression: true}
	return c
}

// Request returns the request that the client sends.
func (c *Client) Request() Request { return c.cfg.Request }

// EdgeIDs returns the ids of the edges that should serve the request.
func (c *Client) EdgeIDs() []string { return c.cfg.Edges }

// OwnAddress returns the address that only one edge has, and that real clients do not use. It returns "" if the edge is
// reached at the clients' addresses.
func (c *Client) OwnAddress(id string) string {
	if i := slices.Index(c.cfg.Edges, id); i >= 0 && c.cfg.DialShared != nil {
		return c.cfg.Addresses[i]
	}
	return ""
}

// attemptsPerEdge is how many connections ConnectToAllEdges opens for each edge, at most. The chance that so many
// connections all miss one edge is about 1 in 160,000.
const attemptsPerEdge = 12

// ConnectToAllEdges sends the request over new connections until every edge has responded, or until further attempts
// are unlikely to help. It returns the last response. If no edge responded, it returns the last failure.
func (c *Client) ConnectToAllEdges(ctx context.Context) history.Line {
	searching, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	last := history.Line{Outcome: history.Failed, Error: "no request was sent"}
	hasFailed := false
	attempt := func(int, time.Time) {
		line, _ := c.send(searching, nil, AnyEdge)
		mu.Lock()
		defer mu.Unlock()
		if line.Outcome == history.OK || last.Outcome != history.OK {
			last = line
		}
		hasFailed = hasFailed || line.Outcome != history.OK
		if len(c.cfg.Edges) > 0 && len(c.UnreachedEdges()) == 0 {
			stop()
		}
	}
	// The rounds begin small and double, because one burst of all attempts can overload a slow backend.
	round := max(len(c.cfg.Edges), len(c.cfg.Addresses), 2)
	for left := attemptsPerEdge * round; left > 0 && searching.Err() == nil; round *= 2 {
		if hasFailed || round > left {
			// After a failure, each further round could take a whole timeout.
			round = left
		}
		pace.Schedule{Every: 20 * time.Millisecond, InFlight: 32, Queue: true, Count: round}.Run(searching, attempt)
		left -= round
	}
	return last
}

// UnreachedEdges returns the edges of Config.Edges that have never responded.
func (c *Client) UnreachedEdges() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.cfg.Edges), func(id string) bool { return c.findEdge(id) != nil })
}

// SawUnnamedEdge reports whether an edge has responded without naming itself. Requests cannot be directed at
// such an edge.
func (c *Client) SawUnnamedEdge() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.findEdge(AnyEdge) != nil
}

// Send sends the request to the edge with the given id, or to AnyEdge, and returns the result without its
// times. If there is no open connection to that edge, the new connection may lead to another edge. The
// result's Target names the edge that responded.
func (c *Client) Send(ctx context.Context, id string) history.Line {
	line, _ := c.send(ctx, c.takeIdleConn(id), id)
	return line
}

// send sends the request over conn, or over a new connection if conn is nil. refused is true if nothing listens at the
// address of the new connection.
func (c *Client) send(ctx context.Context, conn *connection, id string) (_ history.Line, refused bool) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	line := history.Line{Kind: history.Request, Target: id, Key: c.cfg.Request.String(), Outcome: history.Failed}
	if conn == nil {
		address := c.addressOf(id)
		opened, err := c.transport.NewClientConn(ctx, c.cfg.Request.scheme(), address)
		if err != nil {
			line.Error = err.Error()
			failure, ok := errors.AsType[*net.OpError](err)
			return line, ok && failure.Op == "dial" && !failure.Timeout()
		}
		conn = &connection{opened, address}
	}
	if err := c.cfg.Request.RoundTrip(ctx, conn, &line); err != nil {
		_ = conn.Close()
		line.Error = err.Error()
		return line, false
	}
	c.counter.add(line)
	c.putIdleConn(conn, line.Target, id)
	return line, false
}

// findEdge returns the edge with an id, or nil if it has never responded. The caller holds mu.
func (c *Client) findEdge(id string) *edge {
	if i := slices.IndexFunc(c.found, func(e *edge) bool { return e.id == id }); i >= 0 {
		return c.found[i]
	}
	return nil
}

// takeIdleConn returns an idle connection to an edge, or nil if there is none.
func (c *Client) takeIdleConn(id string) *connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id != AnyEdge {
		return c.findEdge(id).popIdleConn()
	}
	for range c.found {
		c.lastEdge = (c.lastEdge + 1) % len(c.found)
		if conn := c.found[c.lastEdge].popIdleConn(); conn != nil {
			return conn
		}
	}
	return nil
}

func (e *edge) popIdleConn() *connection {
	for e != nil && len(e.idle) > 0 {
		conn := e.idle[len(e.idle)-1]
		e.idle = e.idle[:len(e.idle)-1]
		if conn.Err() == nil {
			return conn
		}
	}
	return nil
}

// addressOf returns the address to which a new connection to an edge should go.
func (c *Client) addressOf(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.findEdge(id); e != nil {
		return e.address
	}
	return c.cfg.Addresses[rand.IntN(len(c.cfg.Addresses))]
}

// putIdleConn stores a connection for later requests to the edge that responded on it. The argument wanted is the
// edge for which the request was meant.
func (c *Client) putIdleConn(conn *connection, id, wanted string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.findEdge(id)
	if e == nil {
		e = &edge{id: id}
		c.found = append(c.found, e)
		c.noteResponder(id)
	}
	e.address = conn.address
	if wanted != id && wanted != AnyEdge && len(e.idle) > 0 {
		// While an edge is down, every attempt to reach it opens a connection to another edge. Close these
		// connections, or they would pile up.
		_ = conn.Close()
		return
	}
	e.idle = append(e.idle, conn)
}

// Close closes the connections. No request may be in flight.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.found {
		for _, conn := range e.idle {
			_ = conn.Close()
		}
		e.idle = nil
	}
}
