// Package liveness decides how long a process waits for the control plane before it takes a node for dead.
//
// Timing derives the limits from the heartbeat timeout, and from the measured distance between the nodes. Breaker lets
// a client that can do without the control plane stop waiting for it.
package liveness

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// DefaultHeartbeatTimeout is the default of the nodes' --heartbeat.
const DefaultHeartbeatTimeout = time.Second

// Timing describes a cluster. The zero value stands for the default heartbeat timeout and a local network.
type Timing struct {
	HeartbeatTimeout time.Duration
	// RoundTrip is the longest round trip to a node that responds and that the caller depends on.
	RoundTrip time.Duration
}

// Limit is a time limit. It allows some heartbeat timeouts for busy processes, and some round trips for the network.
type Limit struct {
	Heartbeats float64
	RoundTrips int
	// FollowsElections lets the limit shrink with a heartbeat timeout below the default.
	FollowsElections bool
}

// readRoundTrips is the most that a linearizable read takes on a follower. A read waits for the batch before it. Each
// batch asks the leader, where it can again wait for an earlier batch.
const readRoundTrips = 6

// These limits are shared by several packages, or must exceed each other.
var (
	// Report limits a node's report of its own state, on an open connection.
	Report = Limit{Heartbeats: 1, RoundTrips: 1}
	// Status limits a request for the cluster's status, for which the leader collects a Report from each node.
	Status = Limit{Heartbeats: 2, RoundTrips: 3}
	// Call limits a call that a node serves by itself, including a new connection.
	Call = Limit{Heartbeats: 2, RoundTrips: 4}
	// QuickRead limits a linearizable read whose caller has an alternative, such as another node.
	QuickRead = Limit{Heartbeats: 0.5, RoundTrips: readRoundTrips}
	// Read limits a linearizable read under one leader.
	Read = Limit{Heartbeats: 2, RoundTrips: readRoundTrips}
	// Contact is how long a node may fail to read until it counts as cut off.
	Contact = Limit{Heartbeats: 3, RoundTrips: readRoundTrips, FollowsElections: true}
	// Relay limits a message that passes through another node, such as the heartbeat of an edge or a query to it.
	Relay = Limit{Heartbeats: 3, RoundTrips: readRoundTrips}
	// PatientRead limits a read or a report that may have to wait for an election, or for nodes that start later.
	PatientRead = Limit{Heartbeats: 5, RoundTrips: readRoundTrips}
	// Lag is how long a node may take to apply a committed version until its clients prefer another node.
	Lag = Limit{Heartbeats: 2, RoundTrips: 2}
	// Recovery is how long a write waits for a new leader, and how long a node may take to catch up.
	Recovery = Limit{Heartbeats: 10, RoundTrips: readRoundTrips}
)

// Duration returns the length of a limit. A heartbeat timeout below the default normally shortens no limit, because it is
// chosen for quick elections, and does not make a busy process respond sooner.
func (t Timing) Duration(l Limit) time.Duration {
	heartbeat := cmp.Or(t.HeartbeatTimeout, DefaultHeartbeatTimeout)
	if !l.FollowsElections {
		heartbeat = max(heartbeat, DefaultHeartbeatTimeout)
	}
	return time.Duration(l.Heartbeats*float64(heartbeat)) + time.Duration(l.RoundTrips)*t.RoundTrip
}

// SlowRoundTrip returns the round trip above which a node is slow. An election needs several round trips.
func (t Timing) SlowRoundTrip() time.Duration { return t.Duration(Limit{Heartbeats: 0.25}) }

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

// recheckInterval is how often WithLimit computes a limit again.
const recheckInterval = 100 * time.Millisecond

// WithLimit returns a context that ends after a limit, which follows the Source during the wait. A failure can change
// which nodes the caller depends on.
func (s Source) WithLimit(ctx context.Context, on sched.Scheduler, l Limit) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	began := on.Now()
	var check func()
	check = func() {
		left := s.Duration(l) - on.Now().Sub(began)
		if left <= 0 {
			cancel(context.DeadlineExceeded)
		} else if ctx.Err() == nil {
			on.After(min(left, recheckInterval), check)
		}
	}
	local := Timing{HeartbeatTimeout: s.Current().HeartbeatTimeout}
	stop := on.After(local.Duration(l), check)
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Peer is another node that responds.
type Peer struct {
	RoundTrip         time.Duration
	IsVoter, IsLeader bool
}

// ContactRoundTrip returns the round trip on which a follower's contact with a leader depends: that to the leader, or to the
// nearest voters that complete a majority. votesNeeded excludes the follower's own vote.
func ContactRoundTrip(peers []Peer, votesNeeded int) (longest time.Duration) {
	var voters []time.Duration
	for _, p := range peers {
		if p.IsLeader {
			longest = p.RoundTrip
		}
		if p.IsVoter {
			voters = append(voters, p.RoundTrip)
		}
	}
	if votesNeeded < 1 || votesNeeded > len(voters) {
		return longest
	}
	slices.Sort(voters)
	return max(longest, voters[votesNeeded-1])
}
