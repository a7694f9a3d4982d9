package sim

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"

	"github.com/posternhq/postern/internal/netx"
)

// stubNetwork gives processes sockets that never receive anything. Simulated clients call the handlers
// directly.
type stubNetwork struct{}

// stubSocket is a socket of stubNetwork.
type stubSocket struct {
	// PacketConn is nil, because only the methods defined below are called.
	net.PacketConn
	address net.Addr
	once    sync.Once
	closed  chan struct{}
}

func newStubSocket(kind, address string) (*stubSocket, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	s := &stubSocket{closed: make(chan struct{}), address: net.TCPAddrFromAddrPort(at)}
	if kind == "udp" {
		s.address = net.UDPAddrFromAddrPort(at)
	}
	return s, nil
}

// Listen implements netx.Network.
func (stubNetwork) Listen(_ context.Context, _, address string, _ ...netx.Option) (net.Listener, error) {
	return newStubSocket("tcp", address)
}

// ListenPacket implements netx.Network.
func (stubNetwork) ListenPacket(_ context.Context, _, address string, _ ...netx.Option) (net.PacketConn, error) {
	return newStubSocket("udp", address)
}

var errNoNetwork = errors.New("a simulated process cannot connect to the real network")

// Dial implements netx.Network.
func (stubNetwork) Dial(context.Context, string, string, ...netx.Option) (net.Conn, error) {
	return nil, errNoNetwork
}

func (s *stubSocket) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *stubSocket) ReadFrom([]byte) (int, net.Addr, error) {
	<-s.closed
	return 0, nil, net.ErrClosed
}

func (s *stubSocket) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

func (s *stubSocket) Addr() net.Addr      { return s.address }
func (s *stubSocket) LocalAddr() net.Addr { return s.address }

func failGetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, errNoNetwork }
