package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These timings mirror those of package cluster.
const (
	heartbeatTimeout  = time.Second
	heartbeatInterval = heartbeatTimeout / 8
	electionTimeout   = time.Second
	diskTimeout       = 9 * electionTimeout / 5
	readTimeout       = 5 * time.Second
	// leaderExitDelay is the minimum delay before a follower starts an election after the leader's process has
	// exited. It is much shorter than the usual timeout, because the closed connection reveals the exit.
	leaderExitDelay = 10 * time.Millisecond
	// maxUncommittedEntries limits the number of uncommitted log entries, and maxTxnsPerEntry the number of
	// transactions in one entry.
	maxUncommittedEntries = 3
	maxTxnsPerEntry       = 64
	// snapshotThreshold is the number of log entries at which the log is compacted into a raft snapshot.
	snapshotThreshold = 2000
)

// entry is a log entry. A new leader's first entry has no data.
type entry struct {
	term uint64
	data []byte
}

type role int

const (
	roleFollower role = iota
	roleCandidate
	roleLeader
)

// raftNode simulates one node's Raft implementation (Ongaro's thesis), with pre-votes, read indexes and
// snapshots, in place of package controlplane/cluster. It is an event-driven state machine that reacts to
// messages, timeouts and completed disk writes. It implements the interfaces through which the node's real
// services use Raft.
type raftNode struct {
	p       *process
	cluster *cluster
	id      string
	// peers contains the names of the other nodes.
	peers []string
	disk  *disk
	store *state.Store
	fsm   *fsm.FSM

	// persistentState is the node's in-memory copy of its term, vote and log. It includes writes that have not
	// reached the disk yet.
	persistentState
	// syncedIndex is the index of the newest entry on disk.
	syncedIndex  uint64
	role         role
	leader       string
	commitIndex  uint64
	appliedIndex uint64
	// lastLeaderContact is the time of the last message from a leader, on the simulation's steady clock, which excludes
	// skipped idle time.
	lastLeaderContact     time.Duration
	electionTimer         *event
	votes                 map[string]bool
	nextIndex, matchIndex map[string]uint64
	// sending is true for a peer while entries to it are in flight.
	sending map[string]bool
	// ackedRound contains the newest heartbeat round that each peer has answered.
	ackedRound map[string]uint64
	// lastContact contains the time of each peer's last answer.
	lastContact map[string]time.Duration
	round       uint64
	// termStartIndex is the index of the first entry of this node's current term as leader. Until that entry is
	// applied, the node's state may lack writes that earlier leaders committed.
	termStartIndex    uint64
	leadershipChanged chan struct{}
	// roundAcked is closed when a peer answers a heartbeat round.
	roundAcked chan struct{}
	queue      []*proposal
	// uncommitted counts this leader's uncommitted entries.
	uncommitted int
	proposed    map[uint64][]*proposal
	// writingSince is the start of the pending write, or 0 if the disk is idle.
	writingSince time.Duration
	// preVoting is true while the node asks for pre-votes.
	preVoting bool
	// transferring is true while the leader hands over its leadership, and accepts no writes.
	transferring bool
	// lastCallable is the last time at which a majority could call this leader.
	lastCallable time.Duration
	// isolated is true while the node neither sends nor receives Raft messages because its disk hangs, so that
	// the other nodes elect a new leader.
	isolated      bool
	pendingWrites int
}

type proposal struct {
	txn    *statev1.Txn
	term   uint64
	done   chan struct{}
	result state.Result
	err    error
}

var errNoLeader = status.Error(codes.Unavailable, "no leader answers: a majority of the control-plane nodes must be up")

func newRaftNode(l *cluster, p *process, d *disk, peers []string) (*raftNode, error) {
	c := &raftNode{
		p: p, cluster: l, id: p.name, disk: d, store: state.New(), leadershipChanged: make(chan struct{}), roundAcked: make(chan struct{}),
		proposed: map[uint64][]*proposal{}, lastLeaderContact: p.world.steady, persistentState: d.durable,
	}
	for _, id := range peers {
		if id != p.name {
			c.peers = append(c.peers, id)
		}
	}
	c.fsm = fsm.New(c.store, nil)
	c.log = slices.Clone(d.durable.log)
	c.syncedIndex = c.lastIndex()
	d.onFull = c.handleDiskFull
	if c.snapshot != nil {
		if err := fsm.Read(bytes.NewReader(c.snapshot), c.store); err != nil {
			return nil, fmt.Errorf("restore %s: %w", c.id, err)
		}
		c.commitIndex, c.appliedIndex = c.base, c.base
	}
	c.resetElectionTimer(c.randomElectionTimeout())
	return c, nil
}

func (c *raftNode) lastIndex() uint64 { return c.base + uint64(len(c.log)) }

// termOf returns the term of an entry in the log, or of the last entry in the raft snapshot.
func (c *raftNode) termOf(index uint64) uint64 {
	if index == c.base {
		return c.baseTerm
	}
	return c.log[index-c.base-1].term
}

func (c *raftNode) isMajority(n int) bool { return n > (len(c.peers)+1)/2 }

// randomElectionTimeout returns the election timeout: how long a follower waits to hear from a leader.
func (c *raftNode) randomElectionTimeout() time.Duration {
	return heartbeatTimeout + time.Duration(c.p.world.random.Int64N(int64(electionTimeout)))
}

func (c *raftNode) resetElectionTimer(d time.Duration) {
	if c.electionTimer != nil {
		c.electionTimer.do = nil
	}
	c.electionTimer = c.p.world.scheduleAfter(d, c.p, c.handleElectionTimeout)
}

func (c *raftNode) setRole(r role, leader string) {
	if c.role == r && c.leader == leader {
		return
	}
	was := c.role
	c.role, c.leader = r, leader
	close(c.leadershipChanged)
	c.leadershipChanged = make(chan struct{})
	if was == roleLeader && r != roleLeader {
		c.failPendingProposals()
	}
}

// failPendingProposals fails the pending proposals of a node that has lost its leadership.
func (c *raftNode) failPendingProposals() {
	for _, p := range c.queue {
		p.finish(state.Result{}, rpc.ErrNotLeader)
	}
	c.queue, c.uncommitted = nil, 0
	indexes := make([]uint64, 0, len(c.proposed))
	for index := range c.proposed {
		indexes = append(indexes, index)
	}
	slices.Sort(indexes)
	for _, index := range indexes {
		for _, p := range c.proposed[index] {
			p.finish(state.Result{}, rpc.ErrUnknownOutcome)
		}
	}
	clear(c.proposed)
}

func (p *proposal) finish(result state.Result, err error) {
	p.result, p.err = result, err
	close(p.done)
}

// persist applies change to the persistent log or vote, and calls the function then once the change is on
// disk.
func (c *raftNode) persist(change func(s *persistentState), then func()) {
	change(&c.persistentState)
	c.pendingWrites++
	if c.writingSince == 0 {
		c.writingSince = c.p.world.steady + 1
	}
	c.disk.save(c.p, change, func() {
		if c.pendingWrites--; c.pendingWrites == 0 {
			c.writingSince = 0
		} else {
			c.writingSince = c.p.world.steady + 1
		}
		c.isolated = false
		then()
	})
}

// handleDiskFull is called when a write fails because the disk is full. A leader must then step down.
func (c *raftNode) handleDiskFull() {
	if c.role == roleLeader {
		c.setRole(roleFollower, "")
		c.resetElectionTimer(c.randomElectionTimeout())
	}
}

// diskStalled reports whether a disk write has been pending for longer than diskTimeout. A leader must then step
// down, because its heartbeats would prevent an election although it cannot commit anything.
func (c *raftNode) diskStalled() bool {
	return c.writingSince != 0 && c.p.world.steady-c.writingSince > diskTimeout
}

// maybeAdoptTerm handles a term seen in a message: if it is higher than this node's term, the node adopts it.
func (c *raftNode) maybeAdoptTerm(term uint64) {
	if term <= c.term {
		return
	}
	c.persist(func(s *persistentState) { s.term, s.vote = term, "" }, func() {})
	if c.role != roleFollower {
		c.setRole(roleFollower, "")
		c.resetElectionTimer(c.randomElectionTimeout())
	}
}
