package publish

import (
	"sync"
	"time"

	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// clientRegistry tracks the edges and DNS servers that are or were connected to this node, and the versions that
// they acknowledged. It processes an acknowledgment in constant time, however many clients there are.
type clientRegistry struct {
	sched sched.Scheduler
	// wake has capacity 1 and signals that there is something to report.
	wake chan struct{}

	mu       sync.Mutex
	carriers map[carrierKey]*clientProcess
	byPlace  map[string]*clientProcess
	dirty    map[*clientProcess]bool
}

type carrierKey struct {
	domain syncv1.Domain
	id     string
}

// clientProcess is a connected edge or DNS server process. It hosts one or more places: an edge, or name servers
// and resolvers.
type clientProcess struct {
	key    carrierKey
	places map[string]*place
	// stream is nil if the process is not connected.
	stream *subscription
	// lastContact is when the last message from the process arrived.
	lastContact time.Time
	// heartbeatSeq is the sequence number of the last heartbeat, and sentAt is its time on the process's clock.
	heartbeatSeq uint64
	sentAt       uint64
	// degraded is the problem that the process reported in its last message, if any.
	degraded string
	// stopped is true if the process has announced its stop.
	stopped bool
	// pending holds the effects that had not started according to the last message.
	pending []*syncv1.Pending
	// confirmation identifies the latest heartbeat that the leader has confirmed receiving.
	confirmation heartbeatConfirmation
}

// place tracks the versions that one edge, name server or resolver has acknowledged. index is the newest
// acknowledged version. cleanIndex is the newest that was acknowledged without rejecting a resource.
type place struct {
	id       string
	instance string
	index    uint64
	// cleanIndex is the newest index acknowledged without outstanding rejections.
	cleanIndex uint64
	rejections []*syncv1.Rejection
}

// heartbeatConfirmation is the leader's confirmation that it has received a heartbeat from an edge or DNS server. seq is
// the heartbeat's sequence number, and sentAt is its time on the client's clock. requiredIndex is the leader's
// version at the time of the confirmation; the client is up to date once it has that version. No Wait had
// succeeded for a higher version by then.
type heartbeatConfirmation struct {
	seq           uint64
	sentAt        uint64
	requiredIndex uint64
}

func newClientRegistry(on sched.Scheduler) *clientRegistry {
	return &clientRegistry{
		sched:    on,
		wake:     make(chan struct{}, 1),
		carriers: map[carrierKey]*clientProcess{},
		byPlace:  map[string]*clientProcess{},
		dirty:    map[*clientProcess]bool{},
	}
}

// markDirty marks a client process as changed, so that the next report to the leader includes it. The caller
// holds c.mu.
func (c *clientRegistry) markDirty(ca *clientProcess) {
	c.dirty[ca] = true
	sched.Signal(c.wake)
}

// attachStream makes s the current stream of its edge or DNS server process, and returns the process's previous
// stream. The versions acknowledged earlier are kept for each edge, name server or resolver whose instance
// ID is unchanged.
func (c *clientRegistry) attachStream(s *subscription, hello *syncv1.Hello) (replaced *subscription) {
	key := carrierKey{s.feed.domain, hello.GetCarrier()}
	c.mu.Lock()
	defer c.mu.Unlock()
	ca := c.carriers[key]
	if ca == nil {
		ca = &clientProcess{key: key}
		c.carriers[key] = ca
	}
	before := ca.places
	ca.places = make(map[string]*place, len(hello.GetPlaces()))
	for _, info := range hello.GetPlaces() {
		p := before[info.GetId()]
		if p == nil || p.instance != info.GetInstance() {
			p = &place{id: info.GetId(), instance: info.GetInstance()}
		} else if len(p.rejections) > 0 && p.rejections[0].GetResource() == "" {
			// Clear the earlier rejection. The client rejected a whole snapshot, and is now requesting a
			// new one.
			p.rejections = nil
		}
		ca.places[p.id], c.byPlace[p.id] = p, ca
	}
	for id := range before {
		if ca.places[id] == nil {
			c.unindexPlace(ca, id)
		}
	}
	replaced, ca.stream = ca.stream, s
	ca.recordContact(c.sched.Now(), hello.GetSentAt(), ca.degraded, true)
	ca.confirmation = heartbeatConfirmation{}
	ca.stopped = false
	s.carrier, s.helloSeq = ca, ca.heartbeatSeq
	c.markDirty(ca)
	return replaced
}

// detachStream ends a stream, if it has not been replaced.
func (c *clientRegistry) detachStream(s *subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ca := s.carrier
	if ca.stream != s {
		return
	}
	ca.stream = nil
	c.markDirty(ca)
}

// recordContact records that a message has arrived from the client. Only heartbeats are counted for the leader to
// confirm. If acknowledgments of snapshots were counted too, each change would cause a second message to
// the client.
func (ca *clientProcess) recordContact(now time.Time, sentAt uint64, degraded string, heartbeat bool) {
	ca.lastContact, ca.degraded = now, degraded
	if heartbeat {
		ca.heartbeatSeq++
		ca.sentAt = sentAt
	}
}

// handleAck processes an Ack. It returns false if the Ack names a version
// that was never sent.
func (c *clientRegistry) handleAck(s *subscription, m *syncv1.Ack, sent uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	ca := s.carrier
	if ca.stream != s {
		// Ignore an Ack on a stream that has been replaced. It may come from an earlier process that used
		// the same ID.
		return true
	}
	for _, v := range m.GetVersions() {
		if v.GetIndex() > sent {
			return false
		}
		if p := ca.places[v.GetPlace()]; p != nil {
			p.advanceIndex(v.GetIndex())
			// Never lower cleanIndex, the newest version acknowledged without rejections. Even if the client now
			// acknowledges an older version, it may already have served part of the newer one.
			p.cleanIndex, p.rejections = max(p.cleanIndex, v.GetIndex()), nil
		}
	}
	ca.pending = m.GetPending()
	ca.stopped = m.GetStopped()
	ca.recordContact(c.sched.Now(), m.GetSentAt(), m.GetDegraded(), len(m.GetVersions()) == 0)
	c.markDirty(ca)
	return true
}

// handleNack processes a Nack, in which a client rejects some resources or a whole snapshot. In the second
// case, the version recorded for the client does not change.
func (c *clientRegistry) handleNack(s *subscription, m *syncv1.Nack, sent uint64) (whole, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ca := s.carrier
	for _, r := range m.GetRejections() {
		whole = whole || r.GetResource() == ""
	}
	if ca.stream != s {
		return whole, true
	}
	if m.GetIndex() > sent {
		return whole, false
	}
	of := func(p *place) {
		p.rejections = m.GetRejections()
		if !whole {
			p.advanceIndex(m.GetIndex())
		}
	}
	if p := ca.places[m.GetPlace()]; p != nil {
		of(p)
	} else {
		for _, p := range ca.places {
			of(p)
		}
	}
	ca.pending = m.GetPending()
	ca.recordContact(c.sched.Now(), m.GetSentAt(), m.GetDegraded(), false)
	c.markDirty(ca)
	return whole, true
}

// advanceIndex records that this edge, name server or resolver serves the version index, unless it has already
// acknowledged a newer version.
func (p *place) advanceIndex(index uint64) {
	p.index = max(p.index, index)
}

// removeStalePlaces stops tracking the edges, name servers and resolvers for which stale returns true, and returns
// their open streams. It checks only the given ids, or all if ids is nil.
func (c *clientRegistry) removeStalePlaces(ids map[string]bool, stale func(id, instance string) bool) (streams []*subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one := func(id string, ca *clientProcess) {
		if p := ca.places[id]; p == nil || !stale(id, p.instance) {
			return
		}
		delete(ca.places, id)
		c.unindexPlace(ca, id)
		if ca.stream != nil {
			streams = append(streams, ca.stream)
		} else if len(ca.places) == 0 {
			delete(c.carriers, ca.key)
			delete(c.dirty, ca)
		}
	}
	if ids == nil {
		for id, ca := range c.byPlace {
			one(id, ca)
		}
		return streams
	}
	for id := range ids {
		if ca := c.byPlace[id]; ca != nil {
			one(id, ca)
		}
	}
	return streams
}

// unindexPlace stops tracking the edge, name server or resolver with this ID.
func (c *clientRegistry) unindexPlace(ca *clientProcess, id string) {
	if c.byPlace[id] == ca {
		delete(c.byPlace, id)
	}
}

// reportedHeartbeats records which heartbeat of each client process a report to the leader covers. The leader's response
// to the report confirms those heartbeats.
type reportedHeartbeats map[*clientProcess]heartbeatConfirmation

// collectReports builds the reports for the leader. They cover the client processes that have changed since the
// last report, or all of them if all is true.
func (c *clientRegistry) collectReports(all bool) ([]*clusterv1.PlaceReport, reportedHeartbeats) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.sched.Now()
	m := reportedHeartbeats{}
	var reports []*clusterv1.PlaceReport
	add := func(ca *clientProcess) {
		m[ca] = heartbeatConfirmation{seq: ca.heartbeatSeq, sentAt: ca.sentAt}
		for _, p := range ca.places {
			reports = append(reports, &clusterv1.PlaceReport{
				Place: p.id, Instance: p.instance, Index: p.index, CleanIndex: p.cleanIndex, Rejections: p.rejections,
				SilentMs: now.Sub(ca.lastContact).Milliseconds(), Connected: ca.stream != nil, Degraded: ca.degraded,
				Pending: ca.pending, Stopped: ca.stopped,
			})
		}
	}
	if all {
		for _, ca := range c.carriers {
			add(ca)
		}
	} else {
		for ca := range c.dirty {
			add(ca)
		}
	}
	clear(c.dirty)
	return reports, m
}

// confirmHeartbeats records that the leader has confirmed the heartbeats in m with the given index, and wakes their
// streams, which pass the confirmation on to the clients.
func (c *clientRegistry) confirmHeartbeats(m reportedHeartbeats, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ca, p := range m {
		// Skip a confirmation that is older than the stored one. Also skip a confirmation of a heartbeat
		// from the client's previous stream, because timestamps from that stream mean nothing on the new
		// one.
		if p.seq <= ca.confirmation.seq || ca.stream == nil || p.seq < ca.stream.helloSeq {
			continue
		}
		p.requiredIndex = index
		ca.confirmation = p
		ca.stream.wakeSender()
	}
}

func (c *clientRegistry) lastConfirmation(ca *clientProcess) heartbeatConfirmation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ca.confirmation
}
