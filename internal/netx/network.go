package netx

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// Network opens listeners and connections. The network is "tcp" or "udp",
// optionally followed by "4" or "6". Addresses have the format of package net.
type Network interface {
	Listen(ctx context.Context, network, address string, opts ...Option) (net.Listener, error)
	ListenPacket(ctx context.Context, network, address string, opts ...Option) (net.PacketConn, error)
	Dial(ctx context.Context, network, address string, opts ...Option) (net.Conn, error)
}

// Options holds the values set by Option functions. Only implementations of Network read it.
type Options struct {
	// ReusePort allows several sockets, also in different processes, to bind the same address. On Windows,
	// only the TCP listeners of one process can.
	ReusePort bool
	// From is the local address of a connection. If it is zero, the system chooses one.
	From netip.Addr
	// Avoid holds addresses that Dial must not connect to, whatever name resolves to them. Fence sets it.
	Avoid Assigned
}

// Option changes how a socket is opened.
type Option func(*Options)

// ReusePort allows other sockets to bind the same address. The system
// distributes new connections among them.
func ReusePort() Option { return func(o *Options) { o.ReusePort = true } }

// From sets the local address of a connection.
func From(a netip.Addr) Option { return func(o *Options) { o.From = a } }

func options(opts []Option) Options {
	var o Options
	for _, f := range opts {
		f(&o)
	}
	return o
}

// host is the network that the system offers.
type host struct{}

// sharedPorts emulates port sharing on systems where portsShared is false.
var sharedPorts sharing

func (host) Listen(ctx context.Context, network, address string, opts ...Option) (net.Listener, error) {
	o := options(opts)
	bind := func() (net.Listener, error) { return listenConfig(o).Listen(ctx, network, address) }
	if o.ReusePort && !portsShared {
		return sharedPorts.listen(address, bind)
	}
	return bind()
}

func (host) ListenPacket(ctx context.Context, network, address string, opts ...Option) (net.PacketConn, error) {
	lc := listenConfig(options(opts))
	return lc.ListenPacket(ctx, network, address)
}

// unwrapped returns the innermost listener of a chain of wrappers.
func unwrapped(l net.Listener) net.Listener {
	for {
		w, ok := l.(interface{ Unwrap() net.Listener })
		if !ok {
			return l
		}
		l = w.Unwrap()
	}
}

func listenConfig(o Options) *net.ListenConfig {
	lc := &net.ListenConfig{}
	// Disable Multipath TCP, because the system distributes connections among listeners that share a port
	// only if they use plain TCP.
	lc.SetMultipathTCP(false)
	if o.ReusePort {
		lc.Control = func(_, _ string, raw syscall.RawConn) error {
			var set error
			if err := raw.Control(func(fd uintptr) { set = setReusePort(fd) }); err != nil {
				return err
			}
			return set
		}
	}
	return lc
}

func (host) Dial(ctx context.Context, network, address string, opts ...Option) (net.Conn, error) {
	o := options(opts)
	d := net.Dialer{}
	d.SetMultipathTCP(false)
	if len(o.Avoid) > 0 {
		d.Control = func(_, resolved string, _ syscall.RawConn) error {
			if to, err := netip.ParseAddrPort(resolved); err == nil && o.Avoid.Contains(to.Addr()) {
				return ErrAssigned
			}
			return nil
		}
	}
	if o.From.IsValid() {
		switch network {
		case "tcp", "tcp4", "tcp6":
			d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(o.From, 0))
		case "udp", "udp4", "udp6":
			d.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(o.From, 0))
		default:
			return nil, fmt.Errorf("dial %s from %s: network has no local address", network, o.From)
		}
	}
	return d.DialContext(ctx, network, address)
}
