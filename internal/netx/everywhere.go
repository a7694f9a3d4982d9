package netx

import (
	"context"
	"net"
	"net/netip"
)

// FromHere returns the address at which programs on this machine reach a listener. For a wildcard listener,
// that is loopback.
func FromHere(listener string) string {
	a, err := netip.ParseAddrPort(listener)
	if err != nil || !a.Addr().IsUnspecified() {
		return listener
	}
	// A listener on [::] accepts IPv4, too.
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port()).String()
}

// SharingPorts returns a network whose listeners share ports. That lets the public resolver bind the
// wildcard address on the same port as the VPC resolvers. Each of those binds a specific address, which the
// system prefers.
func SharingPorts(n Network) Network { return portSharing{n} }

type portSharing struct{ Network }

func (s portSharing) Listen(ctx context.Context, network, address string, opts ...Option) (net.Listener, error) {
	return s.Network.Listen(ctx, network, address, append(opts, ReusePort())...)
}

func (s portSharing) ListenPacket(ctx context.Context, network, address string, opts ...Option) (net.PacketConn, error) {
	if host, port, err := net.SplitHostPort(address); err == nil && port == "0" {
		// The system could pick a port that is already shared, so first find one that is free.
		free, err := s.Network.ListenPacket(ctx, network, address, opts...)
		if err != nil {
			return nil, err
		}
		_, port, _ = net.SplitHostPort(free.LocalAddr().String())
		free.Close()
		address = net.JoinHostPort(host, port)
	}
	return s.Network.ListenPacket(ctx, network, address, append(opts, ReusePort())...)
}
