package rpc

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/posternhq/postern/internal/channel"
)

// Peers keeps two connections to each other node, made on first use: one for bulk data, and one for all other calls.
type Peers struct {
	// Dial connects to a node. If it is nil, the host's network is used. It must be set before the first
	// use.
	Dial channel.Dialer
	// Options are added to each connection. They must be set before the first use.
	Options []grpc.DialOption
	creds   credentials.TransportCredentials

	mu    sync.Mutex
	conns map[route]*channel.Conn
}

type route struct {
	address string
	isBulk  bool
}

// NewPeers returns Peers that dial with these credentials.
func NewPeers(creds credentials.TransportCredentials) *Peers {
	return &Peers{creds: creds, conns: map[route]*channel.Conn{}}
}

// Conn returns the connection to the node at address ("host:port"). It does not
// wait for the node: a call on the connection fails if it can't be reached. The
// connection is shared, so its users can't close it.
func (p *Peers) Conn(address string) (grpc.ClientConnInterface, error) {
	return p.connect(route{address: address})
}

// BulkConn is like Conn, for transfers. A call waits behind all bytes that are queued on its connection, which can take
// many seconds on a slow link.
func (p *Peers) BulkConn(address string) (grpc.ClientConnInterface, error) {
	return p.connect(route{address: address, isBulk: true})
}

func (p *Peers) connect(to route) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.conns[to]; c != nil {
		return shared{c}, nil
	}
	c, err := channel.Between(p.Dial, to.address, p.creds, p.Options...)
	if err != nil {
		return nil, err
	}
	p.conns[to] = c
	return shared{c}, nil
}

// shared hides Close from the users of a connection.
type shared struct{ *channel.Conn }

// Close does nothing, because the connection is shared.
func (shared) Close() error { return nil }

// dialPatience limits how long it may take to establish a connection.
const dialPatience = time.Second

// reachable waits until the connection is established. If it returns false, there
// is no connection, so nothing can have been sent on it.
func (s shared) reachable(ctx context.Context) bool {
	if s.GetState() == connectivity.Ready {
		// This is the usual case, and it avoids creating a timer.
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	for {
		switch state := s.GetState(); state {
		case connectivity.Ready:
			return true
		case connectivity.TransientFailure, connectivity.Shutdown:
			return false
		default:
			s.Connect()
			if !s.WaitForStateChange(ctx, state) {
				return false
			}
		}
	}
}

// Close closes every connection.
func (p *Peers) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var errs []error
	for _, c := range p.conns {
		errs = append(errs, c.Close())
	}
	p.conns = map[route]*channel.Conn{}
	return errors.Join(errs...)
}
