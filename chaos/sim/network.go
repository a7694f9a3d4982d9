package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

const (
	// minLatency and maxLatency bound the time that a message takes without a fault.
	minLatency = 100 * time.Microsecond
	maxLatency = 600 * time.Microsecond
	// minRetransmitTimeout is how long TCP waits at least before it sends lost data again.
	minRetransmitTimeout = 200 * time.Millisecond
	maxLosses            = 6
)

// network carries messages between processes, and applies the faults of their links.
type network struct {
	world *world
	// processes contains the running processes, by name.
	processes map[string]*process
	faults    []fault.Fault
	countHits hitFunc
	// badCertificate contains the processes whose certificates are rejected.
	badCertificate map[string]bool
	conns          map[*conn]bool
	lastConnID     uint64
}

func newNetwork(w *world) *network {
	return &network{world: w, processes: map[string]*process{}, conns: map[*conn]bool{}}
}

// linkFaults combines the faults that affect traffic from one process to another.
type linkFaults struct {
	from, to       string
	cut, blackhole bool
	firewall       bool
	delay, jitter  time.Duration
	loss, corrupt  float64
	reset          float64
	rate           int64
}

// affectsLink reports whether a fault applies to the traffic from one process to another.
func affectsLink(f fault.Fault, from, to string) bool {
	if f.Kind != fault.Link || from == to {
		return false
	}
	forth := slices.Contains(f.On, from) && slices.Contains(f.To, to)
	back := f.Both && slices.Contains(f.On, to) && slices.Contains(f.To, from)
	return forth || back
}

func (n *network) faultsBetween(from, to string) linkFaults {
	l := linkFaults{from: from, to: to}
	for _, f := range n.faults {
		if !affectsLink(f, from, to) {
			continue
		}
		switch f.Effect {
		case fault.Cut:
			l.cut = true
		case fault.Blackhole:
			l.blackhole = true
		case fault.Firewall:
			l.firewall = true
		case fault.Delay:
			l.delay, l.jitter = l.delay+f.Time, l.jitter+f.Jitter
		case fault.Loss:
			l.loss = 1 - (1-l.loss)*(1-f.Percent/100)
		case fault.Corrupt:
			l.corrupt = 1 - (1-l.corrupt)*(1-f.Percent/100)
		case fault.Reset:
			l.reset = 1 - (1-l.reset)*(1-f.Percent/100)
		case fault.Rate:
			if l.rate == 0 || f.Bytes < l.rate {
				l.rate = f.Bytes
			}
		}
	}
	return l
}

func (n *network) hasFaultBetween(a, b string) bool {
	return slices.ContainsFunc(n.faults, func(f fault.Fault) bool { return affectsLink(f, a, b) || affectsLink(f, b, a) })
}

// dropsDatagram decides whether a UDP packet is lost. Its sender learns nothing, even on a cut link.
func (n *network) dropsDatagram(from, to string) bool {
	l := n.faultsBetween(from, to)
	isLost := l.cut || l.blackhole || l.loss > 0 && n.world.random.Float64() < l.loss
	if isLost {
		n.countLinkHit(from, to, fault.Cut, fault.Blackhole, fault.Loss)
	}
	return isLost
}

// isCut reports whether a connection between two processes is refused. TCP needs both directions, so a cut
// in either direction breaks it.
func (n *network) isCut(a, b string) bool {
	return n.faultsBetween(a, b).cut || n.faultsBetween(b, a).cut
}

// hitsFirewall reports whether a firewall drops the connections that a client opens to a server, and counts the hit.
func (n *network) hitsFirewall(client, server string) bool {
	n.countLinkHit(client, server, fault.Firewall)
	return n.faultsBetween(client, server).firewall
}

// sampleLatency returns how long a message takes. Lost packets are sent again.
func (n *network) sampleLatency(l linkFaults, bytes int) time.Duration {
	n.countLinkHit(l.from, l.to, fault.Delay, fault.Rate)
	random := n.world.random
	d := minLatency + time.Duration(random.Int64N(int64(maxLatency-minLatency))) + l.delay
	if l.jitter > 0 {
		d += time.Duration(float64(l.jitter) * (2*random.Float64() - 1))
	}
	again := minRetransmitTimeout
	for range maxLosses {
		if l.loss == 0 || random.Float64() >= l.loss {
			break
		}
		n.countLinkHit(l.from, l.to, fault.Loss)
		d += again
		again *= 2
	}
	if l.rate > 0 {
		d += time.Duration(float64(bytes) / float64(l.rate) * float64(time.Second))
	}
	return max(d, minLatency)
}

// drawReset decides whether a message is lost because a fault resets its connection.
func (n *network) drawReset(l linkFaults) bool {
	if l.reset == 0 || n.world.random.Float64() >= l.reset {
		return false
	}
	n.countLinkHit(l.from, l.to, fault.Reset)
	return true
}

// conn is a connection between two processes. What one end sends arrives in order.
type conn struct {
	net    *network
	number uint64
	ends   [2]*process
	// lastArrival contains the arrival time of the newest message from each end.
	lastArrival [2]time.Duration
	// blocked contains the messages that a black hole blocks. TCP retransmits them when the fault ends.
	blocked []blockedMessage
	closed  bool
	// isDatagram is true for an exchange over UDP, whose sender has drawn its losses already.
	isDatagram bool
	// onReset contains the functions that notify each end of a reset.
	onReset [2]func()
}

type blockedMessage struct {
	from    int
	bytes   int
	deliver func()
}

// connect returns a connection, or nil if the other process is down or unreachable. A black hole does not
// make it fail; it delays the messages instead.
func (n *network) connect(from, to *process) *conn {
	c := n.standingConn(from, to)
	if c != nil && !from.usesCalendar && (n.badCertificate[from.name] || n.badCertificate[to.name]) {
		n.countHits(func(f fault.Fault) bool {
			return f.Kind == fault.Certificate && (slices.Contains(f.On, from.name) || slices.Contains(f.On, to.name))
		})
		c.close()
		return nil
	}
	return c
}

// standingConn is like connect, for a connection whose certificates were checked long ago.
func (n *network) standingConn(from, to *process) *conn {
	if to == nil || to.exited || from.exited {
		return nil
	}
	if n.isCut(from.name, to.name) {
		n.countCutHit(from.name, to.name)
		return nil
	}
	n.lastConnID++
	c := &conn{net: n, number: n.lastConnID, ends: [2]*process{from, to}}
	n.conns[c] = true
	return c
}

// send sends from one end (0 or 1) to the other.
func (c *conn) send(from, bytes int, deliver func()) {
	if c.closed || c.ends[from].exited {
		return
	}
	l := c.net.faultsBetween(c.ends[from].name, c.ends[1-from].name)
	if c.isDatagram {
		l.loss = 0
	}
	isDropped := l.blackhole || c.net.hitsFirewall(c.ends[0].name, c.ends[1].name)
	if isDropped || slices.ContainsFunc(c.blocked, func(p blockedMessage) bool { return p.from == from }) {
		c.net.countLinkHit(l.from, l.to, fault.Blackhole)
		c.blocked = append(c.blocked, blockedMessage{from, bytes, deliver})
		return
	}
	if c.net.drawReset(l) {
		c.reset()
		return
	}
	w := c.net.world
	if l.corrupt > 0 && w.random.Float64() < l.corrupt {
		// TLS would detect the corrupted data, so simulate the corruption as a connection reset.
		c.net.countLinkHit(l.from, l.to, fault.Corrupt)
		c.reset()
		return
	}
	at := max(w.steady+c.net.sampleLatency(l, bytes), c.lastArrival[from])
	c.lastArrival[from] = at
	w.scheduleAfter(at-w.steady, c.ends[1-from], func() {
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
	for i, tell := range c.onReset {
		if tell != nil {
			c.net.world.scheduleAfter(minLatency, c.ends[i], tell)
		}
	}
}

// close closes the connection without notifying its ends.
func (c *conn) close() {
	c.closed = true
	delete(c.net.conns, c)
}

func (n *network) forEachConn(do func(c *conn)) {
	all := make([]*conn, 0, len(n.conns))
	for c := range n.conns {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.number, b.number) })
	for _, c := range all {
		do(c)
	}
}

// resetConnsOf resets the connections of a process that has ended.
func (n *network) resetConnsOf(p *process) {
	n.forEachConn(func(c *conn) {
		if c.ends[0] == p || c.ends[1] == p {
			c.reset()
		}
	})
}

// setFaults updates the existing connections after the faults have changed.
func (n *network) setFaults(faults []fault.Fault) {
	n.faults = faults
	n.forEachConn(func(c *conn) {
		if n.isCut(c.ends[0].name, c.ends[1].name) {
			n.countCutHit(c.ends[0].name, c.ends[1].name)
			c.reset()
			return
		}
		held := c.blocked
		c.blocked = nil
		for _, p := range held {
			c.send(p.from, p.bytes, p.deliver)
		}
	})
}
