package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// appendEntry adds an entry to the leader's log.
func (c *raftNode) appendEntry(data []byte) {
	e := entry{c.term, data}
	index, term := c.lastIndex()+1, c.term
	c.uncommitted++
	c.persist(func(s *persistentState) { s.putEntries(index, e) }, func() {
		c.syncedIndex = max(c.syncedIndex, min(index, c.lastIndex()))
		if c.role == roleLeader && c.term == term {
			c.maybeCommit()
		}
	})
	for _, id := range c.peers {
		c.maybeSendAppend(id)
	}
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
const maxEntriesPerMessage = 64

// maybeSendAppend sends a peer its missing entries, one message at a time.
func (c *raftNode) maybeSendAppend(id string) {
	if c.role != roleLeader || c.sending[id] || c.nextIndex[id] > c.lastIndex() {
		return
	}
	c.sending[id] = true
	term, before := c.term, c.nextIndex[id]-1
	resent := false
	resend := c.p.world.scheduleAfter(300*time.Millisecond, c.p, func() {
		resent = true
		if c.term == term {
			c.sending[id] = false
			c.maybeSendAppend(id)
		}
	})
	answer := func(ok bool, have uint64) {
		if c.p.exited || c.role != roleLeader || c.term != term || resend.do == nil {
			return
		}
		resend.do = nil
		if !resent {
			// After a resend, a newer message is in flight. If a late reply started another message, the
			// number of messages would keep doubling while the peer is slow.
			c.sending[id] = false
		}
		c.recordPeerContact(id)
		if ok {
			c.matchIndex[id] = max(c.matchIndex[id], have)
			c.nextIndex[id] = c.matchIndex[id] + 1
			c.maybeCommit()
		} else {
			c.nextIndex[id] = min(max(have, c.matchIndex[id])+1, max(before, 1))
		}
		c.maybeSendAppend(id)
	}
	if before < c.base {
		snapshot := c.snapshot
		base, baseTerm := c.base, c.baseTerm
		c.send(id, len(snapshot), func(to *raftNode) { to.installSnapshot(c, term, snapshot, base, baseTerm, answer) })
		return
	}
	entries := slices.Clone(c.log[before-c.base : min(before-c.base+maxEntriesPerMessage, uint64(len(c.log)))])
	bytes := headerBytes
	for _, e := range entries {
		bytes += len(e.data)
	}
	beforeTerm, commit := c.termOf(before), c.commitIndex
	c.send(id, bytes, func(to *raftNode) { to.handleAppendEntries(c, term, before, beforeTerm, entries, commit, answer) })
}

func (c *raftNode) handleAppendEntries(
	from *raftNode, term, before, beforeTerm uint64, entries []entry, commit uint64, answer func(ok bool, have uint64),
) {
	if !c.maybeFollowLeader(from, term) {
		return
	}
	reply := func(ok bool, have uint64) {
		c.deliver(from.id, headerBytes, func(*raftNode) { answer(ok, have) })
	}
	if before > c.lastIndex() {
		reply(false, c.lastIndex())
		return
	}
	if before >= c.base && c.termOf(before) != beforeTerm {
		reply(false, before-1)
		return
	}
	have := before + uint64(len(entries))
	for i, e := range entries {
		if at := before + 1 + uint64(i); at > c.base && at <= c.lastIndex() && c.termOf(at) != e.term {
			// The following entries are being replaced, so they no longer count as synced.
			c.syncedIndex = min(c.syncedIndex, at-1)
			break
		}
	}
	c.persist(func(s *persistentState) { s.putEntries(before+1, entries...) }, func() {
		c.syncedIndex = min(max(c.syncedIndex, have), c.lastIndex())
		if c.term == term {
			reply(true, have)
		}
	})
	c.commitAndApply(min(commit, have))
}

// installSnapshot replaces this node's state and log with a raft snapshot from the leader.
func (c *raftNode) installSnapshot(
	from *raftNode, term uint64, snapshot []byte, base, baseTerm uint64, answer func(ok bool, have uint64),
) {
	if !c.maybeFollowLeader(from, term) || base <= c.commitIndex {
		return
	}
	if err := fsm.Read(bytes.NewReader(snapshot), c.store); err != nil {
		panic(fmt.Sprintf("%s: install a raft snapshot: %v", c.id, err))
	}
	c.commitIndex, c.appliedIndex = base, base
	c.persist(func(s *persistentState) { s.snapshot, s.base, s.baseTerm, s.log = snapshot, base, baseTerm, nil }, func() {
		c.syncedIndex = c.lastIndex()
		c.deliver(from.id, headerBytes, func(*raftNode) { answer(true, base) })
	})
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
		c.broadcastHeartbeat()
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
		if c.role == roleLeader && c.appliedIndex >= c.termStartIndex {
			c.uncommitted--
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

// flushProposals puts the waiting Txns into an entry, unless too many entries are already in flight.
func (c *raftNode) flushProposals() {
	for c.role == roleLeader && len(c.queue) > 0 && c.uncommitted < maxUncommittedEntries {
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
