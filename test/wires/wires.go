// Package wires injects faults between the nodes of a cluster that runs inside a test. The connections are real. A
// partition drops their data silently, and clients that are not nodes still reach every node.
package wires

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// Net is the network between the nodes. Its methods may be called concurrently.
type Net struct {
	mu sync.Mutex
	// cut is the set of IDs of the nodes that are cut off from all other nodes.
	cut map[string]bool
	// muted is the set of IDs of the nodes whose outgoing connections are cut.
	muted map[string]bool
	// ids maps a node's address to its ID.
	ids map[string]string
	// dialed contains the connections that each node has dialed, by node ID.
	dialed map[string][]net.Conn
	rate   atomic.Int64
}

// New returns a network without faults.
func New() *Net {
	return &Net{
		cut:    map[string]bool{},
		muted:  map[string]bool{},
		ids:    map[string]string{},
		dialed: map[string][]net.Conn{},
	}
}

// Add registers a node that listens at address, and returns the network through which the node must dial.
func (n *Net) Add(id, address string) netx.Network {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ids[address] = id
	return dialer{netx.Host(), n, id}
}

// SetCut cuts a node off from all other nodes, or reconnects it.
func (n *Net) SetCut(id string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[id] = cut
}

// Mute cuts only the connections that a node has dialed itself.
func (n *Net) Mute(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.muted[id] = true
}

// HangUp closes the connections that a node has dialed.
func (n *Net) HangUp(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, conn := range n.dialed[id] {
		_ = conn.Close()
	}
	delete(n.dialed, id)
}

// Throttle limits each direction of each connection. Zero removes the limit.
func (n *Net) Throttle(bytesPerSecond int64) { n.rate.Store(bytesPerSecond) }

func (n *Net) open(from, address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cut[from] && !n.cut[n.ids[address]] && !n.muted[from]
}

// delay waits as long as the transfer of size bytes takes.
func (n *Net) delay(size int) {
	if rate := n.rate.Load(); rate > 0 {
		time.Sleep(time.Duration(size) * time.Second / time.Duration(rate))
	}
}

// dialer is the network as one node sees it.
type dialer struct {
	netx.Network
	net *Net
	id  string
}

func (d dialer) Dial(ctx context.Context, network, address string, opts ...netx.Option) (net.Conn, error) {
	open := func() bool { return d.net.open(d.id, address) }
	if !open() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := d.Network.Dial(ctx, network, address, opts...)
	if err != nil {
		return nil, err
	}
	d.net.mu.Lock()
	defer d.net.mu.Unlock()
	d.net.dialed[d.id] = append(d.net.dialed[d.id], conn)
	return wire{conn, d.net, open}, nil
}

// wire is a connection that drops its data while open returns false.
type wire struct {
	net.Conn
	net  *Net
	open func() bool
}

func (w wire) Read(b []byte) (int, error) {
	for {
		n, err := w.Conn.Read(b)
		w.net.delay(n)
		if err != nil || w.open() {
			return n, err
		}
	}
}

func (w wire) Write(b []byte) (int, error) {
	if !w.open() {
		return len(b), nil
	}
	w.net.delay(len(b))
	return w.Conn.Write(b)
}
