package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// appendEntry adds an entry to the leader's log. As in hashicorp/raft, the leader stores the entry before it sends it.
func (c *raftNode) appendEntry(data []byte) {
	e := entry{c.term, data}
	index := c.lastIndex() + 1
	c.persist(func(s *persistentState) { s.putEntries(index, e) }, func() {
		if !c.leadsTerm(e.term) {
			return
		}
		c.syncedIndex = index
		for _, id := range c.peers {
			c.maybeSendAppend(id)
		}
		c.maybeCommit()
	})
}

// putEntries writes entries to the log, starting at index. It skips entries that the log or its snapshot already
// has. If an existing entry has a different term, putEntries discards it and all later entries, as Raft requires.
func (s *persistentState) putEntries(index uint64, entries ...entry) {
	for i, e := range entries {
		at := index + uint64(i)
		if at <= s.base {
			continue
		}
		if n := at - s.base - 1; n < uint64(len(s.log)) {
			if s.log[n].term == e.term {
				continue
			}
			s.log = slices.Clip(s.log[:n])
		}
		s.log = append(s.log, e)
	}
}

// maxEntriesPerMessage limits the number of entries in one message.
const maxEntriesPerMessage = 16

// maybeSendAppend sends a peer its missing entries, one message at a time. After a failure, the next heartbeat that succeeds
// repeats the message.
func (c *raftNode) maybeSendAppend(id string) {
	l := lane{id, forEntries}
	if c.role != roleLeader || c.sending[l] || c.nextIndex[id] > c.syncedIndex {
		return
	}
	request := c.appendRequestAfter(c.nextIndex[id] - 1)
	var accepted bool
	var theirLast uint64
	serve := func(to *raftNode, respond func()) {
		accepted = request.snapshot != nil || to.hasEntry(request.before, request.beforeTerm)
		theirLast = to.lastIndex()
		if accepted {
			to.storeEntries(request, respond)
		} else {
			respond()
		}
	}
	c.callFollower(l, request.size(), serve, func(ok bool) {
		switch {
		case !ok:
			return
		case accepted:
			c.matchIndex[id] = request.lastIndex()
			c.nextIndex[id] = request.lastIndex() + 1
			c.maybeCommit()
		default:
			c.nextIndex[id] = min(theirLast+1, request.before)
		}
		c.maybeSendAppend(id)
	})
}

// appendRequest contains either the entries that follow the index before, or a raft snapshot that ends at that index.
type appendRequest struct {
	before, beforeTerm uint64
	entries            []entry
	snapshot           []byte
	commit             uint64
}

func (c *raftNode) appendRequestAfter(before uint64) appendRequest {
	if before < c.base {
		return appendRequest{before: c.base, beforeTerm: c.baseTerm, snapshot: c.snapshot}
	}
	last := min(before+maxEntriesPerMessage, c.syncedIndex)
	entries := slices.Clone(c.log[before-c.base : last-c.base])
	return appendRequest{before: before, beforeTerm: c.termOf(before), entries: entries, commit: c.commitIndex}
}

func (r appendRequest) lastIndex() uint64 { return r.before + uint64(len(r.entries)) }

func (r appendRequest) lastTerm() uint64 {
	if len(r.entries) == 0 {
		return r.beforeTerm
	}
	return r.entries[len(r.entries)-1].term
}

func (r appendRequest) size() int {
	size := headerBytes + len(r.snapshot)
	for _, e := range r.entries {
		size += len(e.data)
	}
	return size
}

// storeEntries writes a request that fits this follower's log to its disk, and then applies what is committed.
func (c *raftNode) storeEntries(r appendRequest, respond func()) {
	stored := func() {
		c.commitAndApply(min(r.commit, r.lastIndex()))
		respond()
	}
	switch {
	case c.hasEntry(r.lastIndex(), r.lastTerm()):
		c.inMainLoop(stored)
	case r.snapshot == nil:
		c.persist(func(s *persistentState) { s.putEntries(r.before+1, r.entries...) }, stored)
	default:
		if err := fsm.Read(bytes.NewReader(r.snapshot), c.store); err != nil {
			panic(fmt.Sprintf("%s: install a raft snapshot: %v", c.id, err))
		}
		c.commitIndex, c.appliedIndex = r.before, r.before
		install := func(s *persistentState) {
			*s = persistentState{term: s.term, vote: s.vote, base: r.before, baseTerm: r.beforeTerm, snapshot: r.snapshot}
		}
		c.persist(install, respond)
	}
}

// maybeCommit commits the entries that a majority has on disk.
func (c *raftNode) maybeCommit() {
	have := []uint64{c.syncedIndex}
	for _, id := range c.peers {
		have = append(have, c.matchIndex[id])
	}
	slices.Sort(have)
	common := have[(len(have)-1)/2]
	// A leader may commit only entries of its own term directly. Earlier entries are committed with them.
	if common > c.commitIndex && c.termOf(common) == c.term {
		c.commitAndApply(common)
		c.signalProgress()
		for _, id := range c.peers {
			c.sendHeartbeat(lane{id, forCommits}, func(bool) {})
		}
		c.flushProposals()
	}
}

// placeholderChecksum is a placeholder for the checksum of a log entry. No real checksum is needed, because a simulated
// disk loses data but never corrupts it.
var placeholderChecksum = []byte{0}

// commitAndApply applies the log up to an index.
func (c *raftNode) commitAndApply(index uint64) {
	if index <= c.commitIndex {
		return
	}
	c.commitIndex = index
	for c.appliedIndex < c.commitIndex {
		c.appliedIndex++
		e := c.log[c.appliedIndex-c.base-1]
		var results []state.Result
		if e.data != nil {
			log := &raft.Log{Index: c.appliedIndex, Term: e.term, Data: e.data, Extensions: placeholderChecksum}
			results = c.fsm.Apply(log).([]state.Result)
		}
		for i, p := range c.proposed[c.appliedIndex] {
			p.finish(results[i], nil)
		}
		delete(c.proposed, c.appliedIndex)
	}
	if c.appliedIndex-c.base > snapshotThreshold {
		c.compactLog()
	}
}

// compactLog replaces most of the log by a raft snapshot.
func (c *raftNode) compactLog() {
	var out bytes.Buffer
	if err := fsm.Write(&out, c.store.View()); err != nil {
		panic(fmt.Sprintf("%s: write a raft snapshot: %v", c.id, err))
	}
	base, baseTerm := c.appliedIndex, c.termOf(c.appliedIndex)
	c.persist(func(s *persistentState) {
		if base <= s.base || base > s.base+uint64(len(s.log)) {
			return
		}
		s.snapshot, s.log = out.Bytes(), slices.Clone(s.log[base-s.base:])
		s.base, s.baseTerm = base, baseTerm
	}, func() {})
}

// flushProposals puts the waiting Txns into an entry, unless an entry is already in flight.
func (c *raftNode) flushProposals() {
	for c.role == roleLeader && len(c.queue) > 0 && c.commitIndex == c.lastIndex() {
		batch := c.queue[:min(len(c.queue), maxTxnsPerEntry)]
		c.queue = c.queue[len(batch):]
		made := &statev1.Entry{}
		var in []*proposal
		for _, p := range batch {
			if p.term != 0 && p.term != c.term {
				p.finish(state.Result{}, rpc.ErrNotLeader)
				continue
			}
			made.Txns, in = append(made.Txns, p.txn), append(in, p)
		}
		if len(in) == 0 {
			continue
		}
		data, err := proto.Marshal(made)
		if err != nil {
			panic(fmt.Sprintf("marshal an entry: %v", err))
		}
		c.proposed[c.lastIndex()+1] = in
		c.appendEntry(data)
	}
}
