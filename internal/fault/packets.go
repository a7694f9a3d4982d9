package fault

import (
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// packets is a UDP socket.
type packets struct {
	// The embedded PacketConn is the real socket.
	net.PacketConn
	wire
	in arrivals

	write func(b []byte, to net.Addr) (int, error)

	mu sync.Mutex
	// schedule applies to outgoing packets. It is nil before the first fault.
	schedule *schedule
	// queue holds the delayed outgoing packets, sorted by sending time.
	queue []piece
	// size is the number of bytes in queue.
	size  int
	timer *time.Timer
}

func (n *network) packets(inner net.PacketConn, other peer) *packets {
	p := &packets{PacketConn: inner, wire: n.wire(other), in: arrivals{packets: true}, write: inner.WriteTo}
	p.changed = func() { p.in.stir(p) }
	n.add(&p.wire)
	return p
}

// receive implements source.
func (p *packets) receive(b []byte) (int, net.Addr, error) { return p.PacketConn.ReadFrom(b) }

// limit implements source.
func (p *packets) limit(t time.Time) error { return p.PacketConn.SetReadDeadline(t) }

func (p *packets) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := p.in.read(&p.wire, p, b)
	return n, from, p.failed("read", err)
}

func (p *packets) failed(op string, err error) error {
	if err == nil || err != net.ErrClosed && err != os.ErrDeadlineExceeded {
		return err
	}
	return &net.OpError{Op: op, Net: "udp", Source: p.LocalAddr(), Err: err}
}

// WriteTo sends a packet at once or later, or loses it.
func (p *packets) WriteTo(b []byte, to net.Addr) (int, error) {
	path := p.path.Load()
	if !path.sends() {
		return p.write(b, to)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.schedule == nil {
		p.schedule = &schedule{random: p.network.set.random(2*p.number + 1)}
	}
	p.schedule.packet(&path.out, time.Now(), slices.Clone(b), func(at time.Time, data []byte) {
		if p.size < queueLimit {
			p.queue = insert(p.queue, piece{at: at, data: data, from: to})
			p.size += len(data)
		}
	})
	p.leave()
	return len(b), nil
}

// leave sends the packets that are due, and sets the timer for the next. The caller holds
// p.mu.
func (p *packets) leave() {
	if p.timer != nil {
		p.timer.Stop()
	}
	for len(p.queue) > 0 {
		next := p.queue[0]
		if wait := time.Until(next.at); wait > 0 && !p.closed.Load() {
			p.timer = time.AfterFunc(wait, func() {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.leave()
			})
			return
		}
		p.queue = slices.Delete(p.queue, 0, 1)
		p.size -= len(next.data)
		// A packet that can't be sent is lost.
		_, _ = p.write(next.data, next.from)
	}
}

func (p *packets) SetReadDeadline(t time.Time) error { return p.in.setDeadline(p, t) }

func (p *packets) SetDeadline(t time.Time) error {
	if err := p.SetReadDeadline(t); err != nil {
		return err
	}
	return p.SetWriteDeadline(t)
}

func (p *packets) Close() error {
	p.closed.Store(true)
	p.network.remove(&p.wire)
	p.in.stir(p)
	p.mu.Lock()
	p.leave()
	p.mu.Unlock()
	return p.PacketConn.Close()
}

// dialled is a UDP socket that is connected to one address. It still implements net.PacketConn, which is
// how DNS clients recognize UDP.
type dialled struct {
	*packets
	conn net.Conn
}

func (n *network) dialled(conn net.Conn, inner net.PacketConn, to peer) net.Conn {
	p := n.packets(inner, to)
	p.write = func(b []byte, _ net.Addr) (int, error) { return conn.Write(b) }
	return &dialled{p, conn}
}

func (d *dialled) RemoteAddr() net.Addr { return d.conn.RemoteAddr() }

func (d *dialled) Read(b []byte) (int, error) {
	n, _, err := d.ReadFrom(b)
	return n, err
}

func (d *dialled) Write(b []byte) (int, error) { return d.WriteTo(b, nil) }
