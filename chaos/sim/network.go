package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

const (
	// nearest and farthest bound the time that a message takes without a fault.
	nearest  = 100 * time.Microsecond
	farthest = 600 * time.Microsecond
	// retransmission is how long TCP waits at least before it sends lost data again.
	retransmission = 200 * time.Millisecond
	maxLosses      = 6
)

// network carries messages between processes, and applies the faults of their links.
type network struct {
	world *world
	// processes contains the running processes, by name.
	processes map[string]*process
	faults    []fault.Fault
	hit       hitFunc
	// refused contains the processes whose certificates are rejected.
	refused map[string]bool
	conns   map[*conn]bool
	serial  uint64
}

func newNetwork(w *world) *network {
	return &network{world: w, processes: map[string]*process{}, conns: map[*conn]bool{}}
}

// link combines the faults that affect traffic from one process to another.
type link struct {
	from, to       string
	cut, blackhole bool
	delay, jitter  time.Duration
	loss, corrupt  float64
	rate           int64
}

// affects reports whether a fault applies to the traffic from one process to another.
func affects(f fault.Fault, from, to string) bool {
	if f.Kind != fault.Link || from == to {
		return false
	}
	forth := slices.Contains(f.On, from) && slices.Contains(f.To, to)
	back := f.Both && slices.Contains(f.On, to) && slices.Contains(f.To, from)
	return forth || back
}

func (n *network) link(from, to string) link {
	l := link{from: from, to: to}
	for _, f := range n.faults {
		if !affects(f, from, to) {
			continue
		}
		switch f.Effect {
		case fault.Cut:
			l.cut = true
		case fault.Blackhole:
			l.blackhole = true
		case fault.Delay:
			l.delay, l.jitter = l.delay+f.Time, l.jitter+f.Jitter
		case fault.Loss:
			l.loss = 1 - (1-l.loss)*(1-f.Percent/100)
		case fault.Corrupt:
			l.corrupt = 1 - (1-l.corrupt)*(1-f.Percent/100)
		case fault.Rate:
			if l.rate == 0 || f.Bytes < l.rate {
				l.rate = f.Bytes
			}
		}
	}
	return l
}

// broken reports whether a connection between two processes is refused. TCP needs both directions, so a cut
// in either direction breaks it.
func (n *network) broken(a, b string) bool { return n.link(a, b).cut || n.link(b, a).cut }

// travel returns how long a message takes. Lost packets are sent again.
func (n *network) travel(l link, bytes int) time.Duration {
	n.hitLink(l.from, l.to, fault.Delay, fault.Rate)
	random := n.world.random
	d := nearest + time.Duration(random.Int64N(int64(farthest-nearest))) + l.delay
	if l.jitter > 0 {
		d += time.Duration(float64(l.jitter) * (2*random.Float64() - 1))
	}
	again := retransmission
	for range maxLosses {
		if l.loss == 0 || random.Float64() >= l.loss {
			break
		}
		n.hitLink(l.from, l.to, fault.Loss)
		d += again
		again *= 2
	}
	if l.rate > 0 {
		d += time.Duration(float64(bytes) / float64(l.rate) * float64(time.Second))
	}
	return max(d, nearest)
}

// send delivers a datagram, unless a fault drops it. Consensus uses datagrams, because its calls time out
// and are retried.
func (n *network) send(from, to *process, bytes int, deliver func()) {
	l := n.link(from.name, to.name)
	if from.ended {
		return
	}
	if l.blackhole || n.broken(from.name, to.name) {
		n.hitLink(from.name, to.name, fault.Blackhole)
		n.hitCut(from.name, to.name)
		return
	}
	n.world.after(n.travel(l, bytes), to, deliver)
}

// conn is a connection between two processes. What one end sends arrives in order.
type conn struct {
	net    *network
	number uint64
	ends   [2]*process
	// last contains the arrival time of the newest message from each end.
	last [2]time.Duration
	// held contains the messages that a black hole blocks. TCP retransmits them when the fault ends.
	held   []parcel
	closed bool
	// lost contains the functions that notify each end of a reset.
	lost [2]func()
}

type parcel struct {
	from    int
	bytes   int
	deliver func()
}

// connect returns a connection, or nil if the other process is down or unreachable. A black hole does not
// make it fail; it delays the messages instead.
func (n *network) connect(from, to *process) *conn {
	if to == nil || to.ended || from.ended {
		return nil
	}
	if n.broken(from.name, to.name) {
		n.hitCut(from.name, to.name)
		return nil
	}
	if !from.dated && (n.refused[from.name] || n.refused[to.name]) {
		n.hit(func(f fault.Fault) bool {
			return f.Kind == fault.Certificate && (slices.Contains(f.On, from.name) || slices.Contains(f.On, to.name))
		})
		return nil
	}
	n.serial++
	c := &conn{net: n, number: n.serial, ends: [2]*process{from, to}}
	n.conns[c] = true
	return c
}

// send sends from one end (0 or 1) to the other.
func (c *conn) send(from, bytes int, deliver func()) {
	if c.closed || c.ends[from].ended {
		return
	}
	l := c.net.link(c.ends[from].name, c.ends[1-from].name)
	if l.blackhole || len(c.held) > 0 && slices.ContainsFunc(c.held, func(p parcel) bool { return p.from == from }) {
		c.net.hitLink(l.from, l.to, fault.Blackhole)
		c.held = append(c.held, parcel{from, bytes, deliver})
		return
	}
	w := c.net.world
	if l.corrupt > 0 && w.random.Float64() < l.corrupt {
		// TLS would detect the corrupted data, so simulate the corruption as a connection reset.
		c.net.hitLink(l.from, l.to, fault.Corrupt)
		c.reset()
		return
	}
	at := max(w.steady+c.net.travel(l, bytes), c.last[from])
	c.last[from] = at
	w.after(at-w.steady, c.ends[1-from], func() {
		if !c.closed {
			deliver()
		}
	})
}

// reset ends the connection for both ends.
func (c *conn) reset() {
	if c.closed {
		return
	}
	c.closed = true
	delete(c.net.conns, c)
	for i, tell := range c.lost {
		if tell != nil {
			c.net.world.after(nearest, c.ends[i], tell)
		}
	}
}

// close closes the connection without notifying its ends.
func (c *conn) close() {
	c.closed = true
	delete(c.net.conns, c)
}

func (n *network) each(do func(c *conn)) {
	all := make([]*conn, 0, len(n.conns))
	for c := range n.conns {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.number, b.number) })
	for _, c := range all {
		do(c)
	}
}

// gone resets the connections of a process that has ended.
func (n *network) gone(p *process) {
	n.each(func(c *conn) {
		if c.ends[0] == p || c.ends[1] == p {
			c.reset()
		}
	})
}

// changed updates the existing connections after the faults have changed.
func (n *network) changed(faults []fault.Fault) {
	n.faults = faults
	n.each(func(c *conn) {
		if n.broken(c.ends[0].name, c.ends[1].name) {
			n.hitCut(c.ends[0].name, c.ends[1].name)
			c.reset()
			return
		}
		held := c.held
		c.held = nil
		for _, p := range held {
			c.send(p.from, p.bytes, p.deliver)
		}
	})
}
