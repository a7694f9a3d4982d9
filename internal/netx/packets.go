package netx

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// packets is a UDP socket for a loopback address that the machine does not have yet. It receives nothing
// until the user adds the address and the real socket is bound.
type packets struct {
	addr *net.UDPAddr
	// ctx is canceled by Close.
	ctx context.Context
	end context.CancelFunc
	// bound is closed once the machine has the address.
	bound chan struct{}

	mu sync.Mutex
	// real is nil until the address is bound.
	real net.PacketConn
}

func newPackets(a netip.AddrPort) *packets {
	p := &packets{addr: net.UDPAddrFromAddrPort(a), bound: make(chan struct{})}
	p.ctx, p.end = context.WithCancel(context.Background())
	return p
}

func (p *packets) adopt(real net.PacketConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		real.Close()
		return
	}
	p.real = real
	close(p.bound)
}

func (p *packets) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case <-p.bound:
		return p.real.ReadFrom(b)
	case <-p.ctx.Done():
		return 0, nil, p.failed("read", net.ErrClosed)
	}
}

func (p *packets) WriteTo(b []byte, to net.Addr) (int, error) {
	select {
	case <-p.bound:
		return p.real.WriteTo(b, to)
	default:
		return 0, p.failed("write", syscall.EADDRNOTAVAIL)
	}
}

func (p *packets) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "udp", Addr: p.addr, Err: err}
}

func (p *packets) LocalAddr() net.Addr { return p.addr }

func (p *packets) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return p.failed("close", net.ErrClosed)
	}
	p.end()
	if p.real == nil {
		return nil
	}
	return p.real.Close()
}

// SetDeadline and its variants apply to the real socket once it is bound. Nothing arrives before that.
func (p *packets) SetDeadline(t time.Time) error { return p.limit(t, net.PacketConn.SetDeadline) }
func (p *packets) SetReadDeadline(t time.Time) error {
	return p.limit(t, net.PacketConn.SetReadDeadline)
}
func (p *packets) SetWriteDeadline(t time.Time) error {
	return p.limit(t, net.PacketConn.SetWriteDeadline)
}

func (p *packets) limit(t time.Time, set func(net.PacketConn, time.Time) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.real == nil {
		return nil
	}
	return set(p.real, t)
}
