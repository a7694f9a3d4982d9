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

// append adds an entry to the leader's log.
func (c *consensus) append(data []byte) {
	e := entry{c.term, data}
	index, term := c.last()+1, c.term
	c.under++
	c.write(func(s *saved) { s.put(index, e) }, func() {
		c.synced = max(c.synced, min(index, c.last()))
		if c.role == leads && c.term == term {
			c.count()
		}
	})
	for _, id := range c.peers {
		c.replicate(id)
	}
}

// put writes entries to the log, starting at index. It skips entries that the log or its snapshot already
// has. If an existing entry has a different term, put discards it and all later entries, as Raft requires.
func (s *saved) put(index uint64, entries ...entry) {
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

// maxSent limits the number of entries in one message.
const maxSent = 64

// replicate sends a peer its missing entries, one message at a time.
func (c *consensus) replicate(id string) {
	if c.role != leads || c.sending[id] || c.next[id] > c.last() {
		return
	}
	c.sending[id] = true
	term, before := c.term, c.next[id]-1
	resent := false
	resend := c.p.world.after(300*time.Millisecond, c.p, func() {
		resent = true
		if c.term == term {
			c.sending[id] = false
			c.replicate(id)
		}
	})
	answer := func(ok bool, have uint64) {
		if c.p.ended || c.role != leads || c.term != term || resend.do == nil {
			return
		}
		resend.do = nil
		if !resent {
			// After a resend, a newer message is in flight. If a late reply started another message, the
			// number of messages would keep doubling while the peer is slow.
			c.sending[id] = false
		}
		c.answered(id)
		if ok {
			c.match[id] = max(c.match[id], have)
			c.next[id] = c.match[id] + 1
			c.count()
		} else {
			c.next[id] = min(max(have, c.match[id])+1, max(before, 1))
		}
		c.replicate(id)
	}
	if before < c.base {
		snapshot := c.snapshot
		base, baseTerm := c.base, c.baseTerm
		c.send(id, len(snapshot), func(to *consensus) { to.install(c, term, snapshot, base, baseTerm, answer) })
		return
	}
	entries := slices.Clone(c.log[before-c.base : min(before-c.base+maxSent, uint64(len(c.log)))])
	bytes := overhead
	for _, e := range entries {
		bytes += len(e.data)
	}
	beforeTerm, commit := c.termOf(before), c.commit
	c.send(id, bytes, func(to *consensus) { to.receive(c, term, before, beforeTerm, entries, commit, answer) })
}

// receive takes entries from the leader.
func (c *consensus) receive(
	from *consensus, term, before, beforeTerm uint64, entries []entry, commit uint64, answer func(ok bool, have uint64),
) {
	if !c.follow(from, term) {
		return
	}
	reply := func(ok bool, have uint64) {
		c.send(from.id, overhead, func(*consensus) { answer(ok, have) })
	}
	if before > c.last() {
		reply(false, c.last())
		return
	}
	if before >= c.base && c.termOf(before) != beforeTerm {
		reply(false, before-1)
		return
	}
	have := before + uint64(len(entries))
	for i, e := range entries {
		if at := before + 1 + uint64(i); at > c.base && at <= c.last() && c.termOf(at) != e.term {
			// The following entries are being replaced, so they no longer count as synced.
			c.synced = min(c.synced, at-1)
			break
		}
	}
	c.write(func(s *saved) { s.put(before+1, entries...) }, func() {
		c.synced = min(max(c.synced, have), c.last())
		if c.term == term {
			reply(true, have)
		}
	})
	c.committed(min(commit, have))
}

// install replaces this node's state and log with a raft snapshot from the leader.
func (c *consensus) install(from *consensus, term uint64, snapshot []byte, base, baseTerm uint64, answer func(ok bool, have uint64)) {
	if !c.follow(from, term) || base <= c.commit {
		return
	}
	if err := fsm.Read(bytes.NewReader(snapshot), c.store); err != nil {
		panic(fmt.Sprintf("%s: install a raft snapshot: %v", c.id, err))
	}
	c.commit, c.applied = base, base
	c.write(func(s *saved) { s.snapshot, s.base, s.baseTerm, s.log = snapshot, base, baseTerm, nil }, func() {
		c.synced = c.last()
		c.send(from.id, overhead, func(*consensus) { answer(true, base) })
	})
}

// count commits the entries that a majority has on disk.
func (c *consensus) count() {
	have := []uint64{c.synced}
	for _, id := range c.peers {
		have = append(have, c.match[id])
	}
	slices.Sort(have)
	common := have[(len(have)-1)/2]
	// A leader may commit only entries of its own term directly. Earlier entries are committed with them.
	if common > c.commit && c.termOf(common) == c.term {
		c.committed(common)
		c.confirm()
		c.flush()
	}
}

// intact is a placeholder for the checksum of a log entry. No real checksum is needed, because a simulated
// disk loses data but never corrupts it.
var intact = []byte{0}

// committed applies the log up to an index.
func (c *consensus) committed(index uint64) {
	if index <= c.commit {
		return
	}
	c.commit = index
	for c.applied < c.commit {
		c.applied++
		e := c.log[c.applied-c.base-1]
		var results []state.Result
		if e.data != nil {
			results = c.fsm.Apply(&raft.Log{Index: c.applied, Term: e.term, Data: e.data, Extensions: intact}).([]state.Result)
		}
		if c.role == leads && c.applied >= c.began {
			c.under--
		}
		for i, p := range c.proposed[c.applied] {
			p.end(results[i], nil)
		}
		delete(c.proposed, c.applied)
	}
	if c.applied-c.base > snapshotAfter {
		c.compact()
	}
}

// compact replaces most of the log by a raft snapshot.
func (c *consensus) compact() {
	var out bytes.Buffer
	if err := fsm.Write(&out, c.store.View()); err != nil {
		panic(fmt.Sprintf("%s: write a raft snapshot: %v", c.id, err))
	}
	base, baseTerm := c.applied, c.termOf(c.applied)
	c.write(func(s *saved) {
		if base <= s.base || base > s.base+uint64(len(s.log)) {
			return
		}
		s.snapshot, s.log = out.Bytes(), slices.Clone(s.log[base-s.base:])
		s.base, s.baseTerm = base, baseTerm
	}, func() {})
}

// flush puts the waiting Txns into an entry, unless too many entries are already in flight.
func (c *consensus) flush() {
	for c.role == leads && len(c.queue) > 0 && c.under < entriesUnderWay {
		batch := c.queue[:min(len(c.queue), entryTxns)]
		c.queue = c.queue[len(batch):]
		made := &statev1.Entry{}
		var in []*proposal
		for _, p := range batch {
			if p.term != 0 && p.term != c.term {
				p.end(state.Result{}, rpc.ErrNotLeader)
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
		c.proposed[c.last()+1] = in
		c.append(data)
	}
}
