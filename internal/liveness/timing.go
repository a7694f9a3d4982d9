// Package liveness decides how long a process waits for the control plane before it takes a node for dead.
//
// Timing derives the limits from the heartbeat timeout, and from the measured distance between the nodes. Breaker lets
// a client that can do without the control plane stop waiting for it.
package liveness

import "time"

// DefaultHeartbeatTimeout is the default of the nodes' --heartbeat.
const DefaultHeartbeatTimeout = time.Second

// Timing describes a cluster. The zero value stands for the default heartbeat timeout and a local network.
type Timing struct {
	HeartbeatTimeout time.Duration
	// RoundTrip is the longest round trip to a node that responds.
	RoundTrip time.Duration
}

// Limit is a time limit. It allows some heartbeat timeouts for busy processes, and some round trips for the network.
type Limit struct {
	Heartbeats float64
	RoundTrips int
}

// readRoundTrips is the most that a linearizable read takes on a follower. A read waits for the batch before it. Each
// batch asks the leader, where it can again wait for an earlier batch.
const readRoundTrips = 6

// These limits are shared by several packages, or must exceed each other.
var (
	// Report limits a node's report of its own state, on an open connection.
	Report = Limit{1, 1}
	// Status limits a request for the cluster's status, for which the leader collects a Report from each node.
	Status = Limit{2, 3}
	// Call limits a call that a node serves by itself, including a new connection.
	Call = Limit{2, 4}
	// QuickRead limits a linearizable read whose caller has an alternative, such as another node.
	QuickRead = Limit{0.5, readRoundTrips}
	// Read limits a linearizable read under one leader.
	Read = Limit{2, readRoundTrips}
	// Contact is how long a node may fail to read, or a place may be silent, until it counts as cut off.
	Contact = Limit{3, readRoundTrips}
	// FirstContact replaces Contact on a node that has just started, because the other nodes may start later.
	FirstContact = Limit{5, readRoundTrips}
	// Lag is how long a node may take to apply a committed version until its clients prefer another node.
	Lag = Limit{2, 2}
	// Election is how long a caller waits for a new leader.
	Election = Limit{10, readRoundTrips}
)

// Duration returns the length of a limit. A heartbeat timeout below the default shortens no limit, because it is chosen
// for quick elections, and does not make a busy process respond sooner.
func (t Timing) Duration(l Limit) time.Duration {
	heartbeat := max(t.HeartbeatTimeout, DefaultHeartbeatTimeout)
	return time.Duration(l.Heartbeats*float64(heartbeat)) + time.Duration(l.RoundTrips)*t.RoundTrip
}

// IsSlow reports whether a round trip is long enough to endanger elections, which need several round trips.
func (t Timing) IsSlow(roundTrip time.Duration) bool {
	return roundTrip > t.Duration(Limit{Heartbeats: 0.25})
}

// Source returns the current Timing.
type Source func() Timing

// Current returns the current Timing. A nil Source returns the zero Timing.
func (s Source) Current() Timing {
	if s == nil {
		return Timing{}
	}
	return s()
}

// Duration returns the current length of a limit.
func (s Source) Duration(l Limit) time.Duration { return s.Current().Duration(l) }
