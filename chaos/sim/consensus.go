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
	heartbeatTimeout = time.Second
	heartbeatEvery   = heartbeatTimeout / 8
	electionTimeout  = time.Second
	diskTimeout      = 9 * electionTimeout / 5
	readTimeout      = 5 * time.Second
	// noticed is the minimum delay before a follower starts an election after the leader's process has
	// exited. It is much shorter than the usual timeout, because the closed connection reveals the exit.
	noticed = 10 * time.Millisecond
	// entriesUnderWay limits the number of uncommitted log entries, and entryTxns the number of
	// transactions in one entry.
	entriesUnderWay = 3
	entryTxns       = 64
	// snapshotAfter is the number of log entries at which the log is compacted into a raft snapshot.
	snapshotAfter = 2000
)

// entry is a log entry. A new leader's first entry has no data.
type entry struct {
	term uint64
	data []byte
}

type role int

const (
	follower role = iota
	candidate
	leads
)

// consensus simulates one node's Raft implementation (Ongaro's thesis), with pre-votes, read indexes and
// snapshots, in place of package controlplane/cluster. It is an event-driven state machine that reacts to
// messages, timeouts and completed disk writes. It implements the interfaces through which the node's real
// services use Raft.
type consensus struct {
	p   *process
	lab *cluster
	id  string
	// peers contains the names of the other nodes.
	peers []string
	disk  *disk
	store *state.Store
	fsm   *fsm.FSM

	// saved is the node's in-memory copy of its term, vote and log. It includes writes that have not
	// reached the disk yet.
	saved
	// synced is the index of the newest entry on disk.
	synced  uint64
	role    role
	leader  string
	commit  uint64
	applied uint64
	// heard is the time of the last message from a leader, on the simulation's steady clock, which excludes
	// skipped idle time.
	heard       time.Duration
	timeout     *event
	votes       map[string]bool
	next, match map[string]uint64
	// sending is true for a peer while entries to it are in flight.
	sending map[string]bool
	// confirmed contains the newest heartbeat round that each peer has answered.
	confirmed map[string]uint64
	// contact contains the time of each peer's last answer.
	contact map[string]time.Duration
	round   uint64
	// began is the index of the first entry of this node's current term as leader. Until that entry is
	// applied, the node's state may lack writes that earlier leaders committed.
	began   uint64
	changes chan struct{}
	// rounds is closed when a peer answers a heartbeat round.
	rounds chan struct{}
	queue  []*proposal
	// under counts this leader's uncommitted entries.
	under    int
	proposed map[uint64][]*proposal
	// writingSince is the start of the pending write, or 0 if the disk is idle.
	writingSince time.Duration
	// preparing is true while the node asks for pre-votes.
	preparing bool
	// gated is true while the node neither sends nor receives Raft messages because its disk hangs, so that
	// the other nodes elect a new leader.
	gated         bool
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

func newConsensus(l *cluster, p *process, d *disk, peers []string) (*consensus, error) {
	c := &consensus{
		p: p, lab: l, id: p.name, disk: d, store: state.New(), changes: make(chan struct{}), rounds: make(chan struct{}),
		proposed: map[uint64][]*proposal{}, heard: p.world.steady, saved: d.kept,
	}
	for _, id := range peers {
		if id != p.name {
			c.peers = append(c.peers, id)
		}
	}
	c.fsm = fsm.New(c.store, nil)
	c.log = slices.Clone(d.kept.log)
	c.synced = c.last()
	d.refused = c.refused
	if c.snapshot != nil {
		if err := fsm.Read(bytes.NewReader(c.snapshot), c.store); err != nil {
			return nil, fmt.Errorf("restore %s: %w", c.id, err)
		}
		c.commit, c.applied = c.base, c.base
	}
	c.expect(c.patience())
	return c, nil
}

// last returns the index of the newest entry.
func (c *consensus) last() uint64 { return c.base + uint64(len(c.log)) }

// termOf returns the term of an entry in the log, or of the last entry in the raft snapshot.
func (c *consensus) termOf(index uint64) uint64 {
	if index == c.base {
		return c.baseTerm
	}
	return c.log[index-c.base-1].term
}

func (c *consensus) majority(n int) bool { return n > (len(c.peers)+1)/2 }

// patience returns the election timeout: how long a follower waits to hear from a leader.
func (c *consensus) patience() time.Duration {
	return heartbeatTimeout + time.Duration(c.p.world.random.Int64N(int64(electionTimeout)))
}

// expect sets the election timer.
func (c *consensus) expect(d time.Duration) {
	if c.timeout != nil {
		c.timeout.do = nil
	}
	c.timeout = c.p.world.after(d, c.p, c.late)
}

func (c *consensus) became(r role, leader string) {
	if c.role == r && c.leader == leader {
		return
	}
	was := c.role
	c.role, c.leader = r, leader
	close(c.changes)
	c.changes = make(chan struct{})
	if was == leads && r != leads {
		c.abandon()
	}
}

// abandon fails the pending proposals of a node that has lost its leadership.
func (c *consensus) abandon() {
	for _, p := range c.queue {
		p.end(state.Result{}, rpc.ErrNotLeader)
	}
	c.queue, c.under = nil, 0
	indexes := make([]uint64, 0, len(c.proposed))
	for index := range c.proposed {
		indexes = append(indexes, index)
	}
	slices.Sort(indexes)
	for _, index := range indexes {
		for _, p := range c.proposed[index] {
			p.end(state.Result{}, rpc.ErrUnknownOutcome)
		}
	}
	clear(c.proposed)
}

func (p *proposal) end(result state.Result, err error) {
	p.result, p.err = result, err
	close(p.done)
}

// write applies change to the persistent log or vote, and calls the function then once the change is on
// disk.
func (c *consensus) write(change func(s *saved), then func()) {
	change(&c.saved)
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
		c.gated = false
		then()
	})
}

// refused is called when a write fails because the disk is full. A leader must then step down.
func (c *consensus) refused() {
	if c.role == leads {
		c.became(follower, "")
		c.expect(c.patience())
	}
}

// hangs reports whether a disk write has been pending for longer than diskTimeout. A leader must then step
// down, because its heartbeats would prevent an election although it cannot commit anything.
func (c *consensus) hangs() bool {
	return c.writingSince != 0 && c.p.world.steady-c.writingSince > diskTimeout
}

// meet handles a term seen in a message: if it is higher than this node's term, the node adopts it.
func (c *consensus) meet(term uint64) {
	if term <= c.term {
		return
	}
	c.write(func(s *saved) { s.term, s.vote = term, "" }, func() {})
	if c.role != follower {
		c.became(follower, "")
		c.expect(c.patience())
	}
}
