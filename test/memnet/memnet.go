// Package memnet connects clients and servers in memory, so that tests of their timeouts can run under testing/synctest.
package memnet

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
)

const backlog = 64

// Network holds listeners. Its zero value is ready, and it is safe for concurrent use.
type Network struct {
	mu        sync.Mutex
	listeners []*listener
}

// Listen returns a listener with a new address.
func (n *Network) Listen() net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{port: len(n.listeners) + 1, queue: make(chan net.Conn, backlog), closed: make(chan struct{})}
	n.listeners = append(n.listeners, l)
	return l
}

// NewUnstartedServer is like httptest.NewUnstartedServer.
func (n *Network) NewUnstartedServer(handler http.HandlerFunc) *httptest.Server {
	return &httptest.Server{Listener: n.Listen(), Config: &http.Server{Handler: handler}}
}

// Dial connects to a listener. As with TCP, it does not wait for Accept, and a small write does not wait for its reader.
func (n *Network) Dial(_ context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.listeners {
		if l.Addr().String() == address && len(l.queue) < backlog {
			client, near := net.Pipe()
			far, server := net.Pipe()
			go relay(far, near)
			go relay(near, far)
			l.queue <- server
			return client, nil
		}
	}
	return nil, syscall.ECONNREFUSED
}

func relay(to, from net.Conn) {
	// Closing reports any error to the other end.
	_, _ = io.Copy(to, from)
	to.Close()
}

type listener struct {
	port    int
	queue   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.queue:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that were not accepted.
func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	for {
		select {
		case conn := <-l.queue:
			conn.Close()
		default:
			return nil
		}
	}
}
