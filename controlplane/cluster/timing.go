package cluster

import (
	"slices"
	"time"

	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/liveness"
)

// peerTiming is what the pings have measured of another member.
type peerTiming struct {
	// roundTrips holds the latest round trips, the newest first.
	roundTrips [4]time.Duration
	// The peer's clock showed clockReading at readAt, which is a monotonic time. A jump of this node's own clock is thus
	// noticed without another ping. Both are zero for a peer of a release before 1.4.0.
	clockReading, readAt time.Time
}

// record adds a ping whose response has just arrived.
func (p *peerTiming) record(sentAt time.Time, clockUnixNano int64) {
	roundTrip := time.Since(sentAt)
	copy(p.roundTrips[1:], p.roundTrips[:])
	p.roundTrips[0] = roundTrip
	// The reading is uncertain by half of the round trip.
	if clockUnixNano != 0 && roundTrip/2 < clock.SetBackThreshold {
		p.clockReading = time.Unix(0, clockUnixNano)
		p.readAt = sentAt.Add(roundTrip / 2)
	}
}

// clockOffset returns by how much the peer's clock is ahead of a current reading of another clock, or 0 if that is unknown.
func (p *peerTiming) clockOffset(now time.Time) time.Duration {
	if p.readAt.IsZero() {
		return 0
	}
	return p.clockReading.Add(time.Since(p.readAt)).Sub(now)
}

// longestRoundTrip considers the members that respond.
func (t *linkTable) longestRoundTrip() (longest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, link := range t.peers {
		if !t.isUnanswered(link) {
			// A single late response, as after a pause, says nothing about the distance.
			longest = max(longest, min(link.timing.roundTrips[0], link.timing.roundTrips[1]))
		}
	}
	return longest
}

// agreedTime corrects a current reading of this node's clock.
func (t *linkTable) agreedTime(own time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	offsets := make([]time.Duration, 1, 8)
	for _, link := range t.peers {
		offsets = append(offsets, link.timing.clockOffset(own))
	}
	return own.Add(clock.Correction(offsets))
}

// Timing returns the figures from which the limits of calls between nodes are derived.
func (n *Node) Timing() liveness.Timing {
	return liveness.Timing{HeartbeatTimeout: n.cfg.HeartbeatTimeout, RoundTrip: n.links.longestRoundTrip()}
}

// Now returns the time on which most nodes agree. Writes use this time, because a leader whose clock is ahead would delay
// all DNS changes, and would make its successor advance the DNS clock after each of its terms.
func (n *Node) Now() time.Time { return n.links.agreedTime(clock.Now()) }

// describeTiming adds the results of the pings to a member.
func (n *Node) describeTiming(p *Peer) {
	now := n.Now()
	if p.RaftID == n.RaftID() {
		p.ClockOffset = clock.Now().Sub(now)
		return
	}
	n.links.mu.Lock()
	defer n.links.mu.Unlock()
	link := n.links.peers[p.RaftID]
	p.IgnoresPings = n.links.isUnanswered(link)
	p.RoundTrip = slices.Min(link.timing.roundTrips[:])
	p.ClockOffset = link.timing.clockOffset(now)
}
