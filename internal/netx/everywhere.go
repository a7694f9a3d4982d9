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

// SharingPorts returns a network whose listeners set ReusePort. The public DNS resolver can then bind the
// wildcard address on the same port as the VPC resolvers. Those bind specific addresses, so the system
// still delivers their traffic to them.
func SharingPorts(n Network) Network { return portSharing{n} }

type portSharing struct{ Network }

func (s portSharing) Listen(ctx context.Context, network, address string, opts ...Option) (net.Listener, error) {
	return s.Network.Listen(ctx, network, address, append(opts, ReusePort())...)
}

func (s portSharing) ListenPacket(ctx context.Context, network, address string, opts ...Option) (net.PacketConn, error) {
	if host, port, err := net.SplitHostPort(address); err == nil && port == "0" {
		// With ReusePort, the system could assign a port that another socket already uses. So first bind
		// without that option to find a port that is really free.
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
