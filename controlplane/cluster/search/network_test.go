package search

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// port is one of the two ports of a host.
type port int

const (
	raftPort port = iota
	grpcPort
)

// route is the direction from one host to another.
type route struct{ from, to string }

// linkFault is a way in which a route fails.
type linkFault int

const (
	// dropPackets holds back all data on the route. TCP delivers the data when the fault ends.
	dropPackets linkFault = iota
	// dropConnections holds back the connections that the route's first host opens, as a firewall would.
	dropConnections
	// dropLargePackets holds back raft's entries and snapshots, but not its heartbeats and votes.
	dropLargePackets
	// delayPackets adds up to maxDelay to each write.
	delayPackets
	linkFaults
)

const (
	// largePacketBytes lies between the size of a heartbeat and the size of a message with a client's write.
	largePacketBytes = 330
	maxDelay         = 800 * time.Millisecond
)

// network simulates TCP between hosts. It never blocks on a mutex for long, which virtual time requires.
type network struct {
	latency time.Duration

	mu     sync.Mutex
	random *rand.Rand
	hosts  map[string]*host
	conns  map[*conn]bool
	// faults holds the time at which each kind of fault ends on a route.
	faults map[route][linkFaults]time.Time
}

func newNetwork(latency time.Duration, random *rand.Rand) *network {
	return &network{
		latency: latency,
		random:  random,
		hosts:   map[string]*host{},
		conns:   map[*conn]bool{},
		faults:  map[route][linkFaults]time.Time{},
	}
}

// inject starts a fault on a route.
func (n *network) inject(r route, fault linkFault, length time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ends := n.faults[r]
	ends[fault] = time.Now().Add(length)
	n.faults[r] = ends
}

// repair ends the faults between the hosts.
func (n *network) repair(addresses []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, from := range addresses {
		for _, to := range addresses {
			delete(n.faults, route{from, to})
		}
	}
	for c := range n.conns {
		c.notify()
	}
}

// reset resets all connections of a host, and discards the data in flight.
func (n *network) reset(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.host.address == address || c.peer.host.address == address {
			c.broken = true
			c.notify()
		}
	}
}

// transitTime returns how long a packet takes. The caller must hold mu.
func (n *network) transitTime(r route) time.Duration {
	transit := n.latency/2 + time.Duration(n.random.ExpFloat64()*float64(n.latency/2))
	if time.Now().Before(n.faults[r][delayPackets]) {
		transit += time.Duration(n.random.Int64N(int64(maxDelay)))
	}
	return transit
}

// host is the network interface of one process. A new process at the same address gets a new host.
type host struct {
	network   *network
	address   string
	listeners [2]*listener
	// detached is true once the process has crashed. Its goroutines can then neither send nor receive.
	detached bool
	// silent is true if the machine has lost its power, so that it does not even refuse connections.
	silent bool
}

// attach returns a new host at the address. Connections that a power failure left open are reset.
func (n *network) attach(address string) *host {
	n.reset(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{network: n, address: address}
	for i := range h.listeners {
		h.listeners[i] = &listener{host: h, queue: make(chan *conn, 1024), closed: make(chan struct{})}
	}
	n.hosts[address] = h
	return h
}

// detach disconnects a host. Its peers see their connections close, unless the host is silent.
func (h *host) detach(silent bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	h.detached = true
	h.silent = silent
	for c := range n.conns {
		if c.host == h && !silent {
			c.send(nil)
		}
		c.notify()
	}
}

// dial connects to a port of another host.
func (h *host) dial(ctx context.Context, address string, p port) (net.Conn, error) {
	for {
		h.network.mu.Lock()
		pause := 2 * h.network.transitTime(route{h.address, address})
		h.network.mu.Unlock()
		if !sleep(ctx, pause) {
			return nil, os.ErrDeadlineExceeded
		}
		if c, err := h.connect(address, p); c != nil || err != nil {
			return c, err
		}
		if !sleep(ctx, time.Second) {
			return nil, os.ErrDeadlineExceeded
		}
	}
}

// connect returns neither a connection nor an error if the first packet or its response is lost.
func (h *host) connect(address string, p port) (net.Conn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	out := n.faults[route{h.address, address}]
	back := n.faults[route{address, h.address}]
	target := n.hosts[address]
	switch {
	case h.detached:
		return nil, syscall.ENETDOWN
	case target == nil, target.silent, time.Now().Before(latest(out[dropPackets], out[dropConnections], back[dropPackets])):
		return nil, nil
	case target.detached, target.listeners[p].isClosed():
		return nil, syscall.ECONNREFUSED
	}
	opened := route{h.address, address}
	dialed := &conn{host: h, port: p, opened: opened, changed: make(chan struct{}, 1)}
	accepted := &conn{host: target, port: p, opened: opened, changed: make(chan struct{}, 1), peer: dialed}
	dialed.peer = accepted
	select {
	case target.listeners[p].queue <- accepted:
	default:
		return nil, nil
	}
	n.conns[dialed] = true
	n.conns[accepted] = true
	return dialed, nil
}

func latest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if t.After(first) {
			first = t
		}
	}
	return first
}

// sleep reports whether the time passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

type listener struct {
	host      *host
	queue     chan *conn
	closed    chan struct{}
	closeOnce sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}

func (l *listener) Addr() net.Addr { return hostAddr(l.host.address) }

type hostAddr string

func (hostAddr) Network() string  { return "tcp" }
func (a hostAddr) String() string { return string(a) }

// packet is all or half of one write. A packet without data closes the connection.
type packet struct {
	data    []byte
	arrival time.Time
	// large is true for the second half of a write of more than largePacketBytes.
	large bool
}

// conn is one end of a connection. The network's mutex guards its fields. Writes never block.
type conn struct {
	host *host
	peer *conn
	port port
	// opened is the route from the dialing host to the accepting host.
	opened route
	// changed has capacity 1 and wakes the reader.
	changed chan struct{}

	incoming []packet
	deadline time.Time
	closed   bool
	broken   bool
}

func (c *conn) notify() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

func (c *conn) err() error {
	switch {
	case c.closed:
		return net.ErrClosed
	case c.broken, c.host.detached:
		return syscall.ECONNRESET
	}
	return nil
}

func (c *conn) send(data []byte) {
	transit := c.host.network.transitTime(route{c.host.address, c.peer.host.address})
	arrival := time.Now().Add(transit)
	large := len(data) > largePacketBytes
	if large {
		half := len(data) / 2
		c.peer.incoming = append(c.peer.incoming, packet{data: data[:half], arrival: arrival})
		data = data[half:]
		arrival = arrival.Add(transit / 2)
	}
	c.peer.incoming = append(c.peer.incoming, packet{data: data, arrival: arrival, large: large})
	c.peer.notify()
}

func (c *conn) Write(b []byte) (int, error) {
	c.host.network.mu.Lock()
	defer c.host.network.mu.Unlock()
	if err := c.err(); err != nil || len(b) == 0 {
		return 0, err
	}
	c.send(append([]byte(nil), b...))
	return len(b), nil
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, retry, err := c.tryRead(b)
		if n > 0 || err != nil {
			return n, err
		}
		if retry.IsZero() {
			<-c.changed
			continue
		}
		timer := time.NewTimer(time.Until(retry))
		select {
		case <-c.changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// tryRead reads data that has arrived. Otherwise it returns when to try again, or the zero time if only a change helps.
func (c *conn) tryRead(b []byte) (n int, retry time.Time, err error) {
	c.host.network.mu.Lock()
	defer c.host.network.mu.Unlock()
	if err := c.err(); err != nil {
		return 0, retry, err
	}
	now := time.Now()
	if !c.deadline.IsZero() && !now.Before(c.deadline) {
		return 0, retry, os.ErrDeadlineExceeded
	}
	if len(c.incoming) == 0 {
		return 0, c.deadline, nil
	}
	next := &c.incoming[0]
	if arrival := c.arrivalOf(next); now.Before(arrival) {
		if !c.deadline.IsZero() && c.deadline.Before(arrival) {
			return 0, c.deadline, nil
		}
		return 0, arrival, nil
	}
	if next.data == nil {
		return 0, retry, io.EOF
	}
	n = copy(b, next.data)
	next.data = next.data[n:]
	if len(next.data) == 0 {
		c.incoming = c.incoming[1:]
	}
	return n, retry, nil
}

// arrivalOf returns when a packet arrives, given the current faults.
func (c *conn) arrivalOf(p *packet) time.Time {
	faults := c.host.network.faults
	ends := faults[route{c.peer.host.address, c.host.address}]
	arrival := latest(p.arrival, ends[dropPackets], faults[c.opened][dropConnections])
	if c.port == raftPort && p.large {
		return latest(arrival, ends[dropLargePackets])
	}
	return arrival
}

func (c *conn) Close() error {
	n := c.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.err() == nil {
		c.send(nil)
	}
	c.closed = true
	c.notify()
	if c.peer.closed {
		delete(n.conns, c)
		delete(n.conns, c.peer)
	}
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.host.network.mu.Lock()
	defer c.host.network.mu.Unlock()
	c.deadline = t
	c.notify()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error  { return c.SetReadDeadline(t) }
func (*conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr            { return hostAddr(c.host.address) }
func (c *conn) RemoteAddr() net.Addr           { return hostAddr(c.peer.host.address) }
