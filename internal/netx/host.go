package netx

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// Host returns the network of this host, in which all addresses of 127/8 exist. Linux and Windows provide
// them. Where the system has only 127.0.0.1, as on macOS, the other addresses are emulated with Unix
// sockets (see folder), which only programs that use this Network can reach.
func Host() Network { return local() }

// odd is an arbitrary loopback address that is used to test whether the machine has all of 127/8. Nobody
// would add this address individually.
var odd = netip.AddrFrom4([4]byte{127, 173, 94, 211})

var local = sync.OnceValue(func() Network {
	if bindable(odd) {
		return host{}
	}
	return &emulatedNetwork{folder: userFolder(), has: bindable}
})

// SocketDir returns the directory of the Unix sockets that emulate the loopback addresses which this machine
// lacks. It returns "" if the machine has all of them.
func SocketDir() string {
	if d, ok := local().(*emulatedNetwork); ok {
		return d.folder.path
	}
	return ""
}

var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// bindable reports whether this machine has an address. It costs microseconds.
func bindable(a netip.Addr) bool {
	if a == localhost {
		return true
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
	if err != nil {
		return !errors.Is(err, syscall.EADDRNOTAVAIL)
	}
	conn.Close()
	return true
}

// emulatedNetwork is the network of a host that lacks loopback addresses. It uses a real address where the machine
// has it. In addition, each TCP listener on loopback has a Unix socket in the user's directory, for
// clients whose source or destination address the machine lacks. UDP has no such sockets; see Dial.
type emulatedNetwork struct {
	host
	folder *folder
	has    func(netip.Addr) bool
}

// loopbackAddress parses host:port. It returns false if the host is not in 127/8.
func loopbackAddress(address string) (netip.AddrPort, bool) {
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		return netip.AddrPort{}, false
	}
	a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
	return a, loopback4.Contains(a.Addr())
}

// unixSocketKey returns the address under which clients look up a listener's Unix socket. It returns
// false if the listener needs none.
func unixSocketKey(bound net.Addr) (netip.AddrPort, bool) {
	a, err := netip.ParseAddrPort(bound.String())
	if err != nil {
		return netip.AddrPort{}, false
	}
	if a.Addr().IsUnspecified() {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), a.Port()), true
	}
	return loopbackAddress(bound.String())
}

// withAddAddressHint adds a workaround to an error about the socket directory.
func withAddAddressHint(a netip.AddrPort, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return fmt.Errorf("%w; or add the address, which this machine lacks: `%s`", err, AddCommand(a.Addr()))
}

func (d *emulatedNetwork) Listen(ctx context.Context, network, address string, opts ...Option) (net.Listener, error) {
	if a, ok := loopbackAddress(address); ok && !d.has(a.Addr()) {
		socket, at, err := d.folder.open(a, options(opts).ReusePort)
		if err != nil {
			return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(a), Err: withAddAddressHint(a, err)}
		}
		l := newStreams(at, socket, nil)
		go d.bindLater(l.ctx, at, func() error {
			real, err := d.host.Listen(l.ctx, network, at.String(), opts...)
			if err == nil {
				l.adopt(real)
			}
			return err
		})
		return l, nil
	}
	real, err := d.host.Listen(ctx, network, address, opts...)
	if err != nil {
		return nil, err
	}
	a, ok := unixSocketKey(real.Addr())
	if !ok {
		return real, nil
	}
	// Open the Unix socket as shared, because binding the real TCP socket has already checked for address
	// conflicts.
	socket, _, err := d.folder.open(a, true)
	if err != nil {
		// Continue without the Unix socket. The real listener still serves every client whose source
		// address exists on this machine.
		return real, nil
	}
	return newStreams(a, socket, real), nil
}

// ListenPacket opens a UDP socket. If the machine lacks the address, the socket receives nothing until the
// address is added.
func (d *emulatedNetwork) ListenPacket(ctx context.Context, network, address string, opts ...Option) (net.PacketConn, error) {
	a, ok := loopbackAddress(address)
	if !ok || d.has(a.Addr()) {
		return d.host.ListenPacket(ctx, network, address, opts...)
	}
	if a.Port() == 0 {
		a = netip.AddrPortFrom(a.Addr(), d.folder.freePort(a.Addr()))
	}
	p := newPackets(a)
	go d.bindLater(p.ctx, a, func() error {
		real, err := d.host.ListenPacket(p.ctx, network, a.String(), opts...)
		if err == nil {
			p.adopt(real)
		}
		return err
	})
	return p, nil
}

// addressPause is the interval between checks for a missing address.
const addressPause = time.Second

// bindLater calls bind as soon as the machine has the address, so a user who adds the address as the error
// messages advise need not restart.
func (d *emulatedNetwork) bindLater(ctx context.Context, a netip.AddrPort, bind func() error) {
	for sched.Sleep(ctx, addressPause) {
		if d.has(a.Addr()) && bind() == nil {
			return
		}
	}
}

// Dial connects to an address. It may return a stream connection even for UDP: Postern's programs use UDP
// only for DNS, and DNS servers give the same answers over TCP.
func (d *emulatedNetwork) Dial(ctx context.Context, network, address string, opts ...Option) (net.Conn, error) {
	to, ok := loopbackAddress(address)
	from := options(opts).From.Unmap()
	if !ok || from.IsValid() && !loopback4.Contains(from) {
		return d.host.Dial(ctx, network, address, opts...)
	}
	here, own := d.has(to.Addr()), !from.IsValid() || d.has(from)
	if here && own {
		conn, err := d.host.Dial(ctx, network, address, opts...)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
	}
	if !from.IsValid() {
		// Default to the source address 127.0.0.1, as Linux does for loopback connections.
		from = localhost
	}
	conn, err := dialStream(ctx, d.folder, from, to)
	if here && !own && errors.Is(err, syscall.ECONNREFUSED) {
		// The target has no Unix socket, so it is not a Postern listener; it may be a database, for
		// example. Connect to it directly. It then sees the machine's own address instead of the requested
		// source address.
		return d.host.Dial(ctx, network, address)
	}
	return conn, err
}
