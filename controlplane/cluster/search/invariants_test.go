package search

import (
	"hash/crc32"
	"maps"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
)

// This file checks the invariants of the Raft algorithm (Ongaro's thesis, figure 3.2) at the write or message that
// breaks them. world.raftMu guards all of its data.

// These are raft's keys in the stable store.
const (
	currentTermKey = "CurrentTerm"
	voteTermKey    = "LastVoteTerm"
)

type position struct{ index, term uint64 }

// replica is what a data directory must remember. It outlasts the directory's processes.
type replica struct {
	// numbers holds the numbers of the stable store.
	numbers map[string]uint64
	// log maps the index of each stored entry to its term.
	log map[uint64]uint64
	// snapshot is the last entry of the newest raft snapshot.
	snapshot position
	// votes maps terms to the address of the candidate that has received the directory's vote.
	votes map[uint64]string
	// lastVoteTerm is the highest term in votes.
	lastVoteTerm uint64
	// announcedTerm is the highest term in which the directory has voted or has accepted a leader.
	announcedTerm uint64
}

func newReplica() *replica {
	return &replica{numbers: map[string]uint64{}, log: map[uint64]uint64{}, votes: map[uint64]string{}}
}

func (r *replica) has(entry position) bool {
	return entry.index <= r.snapshot.index || r.log[entry.index] == entry.term
}

// termAt returns the term of an entry, or 0 if it is unknown. Entries before a snapshot may be left from a replaced log.
func (r *replica) termAt(index uint64) uint64 {
	switch {
	case index < r.snapshot.index:
		return 0
	case index == r.snapshot.index:
		return r.snapshot.term
	}
	return r.log[index]
}

// ledger is what all nodes of one cluster must agree on.
type ledger struct {
	leaders       map[uint64]*machine
	checksums     map[position]uint32
	previousTerms map[position]uint64
	// committed holds the entries that a node has applied, by index.
	committed map[uint64]commit
}

// commit describes an entry of entryTerm that was committed in knownInTerm or earlier.
type commit struct{ entryTerm, knownInTerm uint64 }

func newLedger() *ledger {
	return &ledger{
		leaders:       map[uint64]*machine{},
		checksums:     map[position]uint32{},
		previousTerms: map[position]uint64{},
		committed:     map[uint64]commit{},
	}
}

// firstValue stores a value unless the key has one, and returns the key's value.
func firstValue[K comparable, V any](values map[K]V, key K, value V) V {
	if first, found := values[key]; found {
		return first
	}
	values[key] = value
	return value
}

// auditor checks the writes and messages of one process.
type auditor struct {
	*replica
	world   *world
	process *process
	machine *machine
	// ledger is nil for a machine of an earlier cluster, which a later cluster may adopt if the machine has no data.
	ledger *ledger
}

func (w *world) newAuditor(p *process) *auditor {
	m := p.machine
	a := &auditor{replica: m.replica, world: w, process: p, machine: m}
	if m.era == w.era {
		a.ledger = m.era.ledger
	}
	a.audit(func() { w.auditors[m.address] = a })
	return a
}

// audit runs a check under the lock, unless the process has crashed.
func (a *auditor) audit(check func()) {
	a.world.raftMu.Lock()
	defer a.world.raftMu.Unlock()
	if !a.process.crashed.Load() {
		check()
	}
}

// openedLog checks that the log contains all that earlier processes have stored.
func (a *auditor) openedLog(log cluster.LogStore) {
	a.audit(func() {
		for key, want := range a.numbers {
			if got, _ := log.GetUint64([]byte(key)); got != want {
				a.world.fail(durableStorage, "%v had stored %s %d, but starts with %d", a.machine, key, want, got)
			}
		}
		for index, term := range a.log {
			var entry raft.Log
			if err := log.GetLog(index, &entry); err != nil || entry.Term != term {
				a.world.fail(durableStorage, "%v had stored entry %d of term %d, but starts without it", a.machine, index, term)
			}
		}
	})
}

func (a *auditor) storedNumber(key string, value uint64) {
	a.audit(func() {
		if key == currentTermKey && value < a.numbers[key] {
			a.world.fail(risingTerms, "%v stores term %d after term %d", a.machine, value, a.numbers[key])
		}
		a.numbers[key] = value
	})
}

func (a *auditor) storedSnapshot(last position) {
	a.audit(func() {
		if last.index > a.snapshot.index {
			a.snapshot = last
		}
	})
}

func (a *auditor) deletedEntries(from, to uint64) {
	a.audit(func() {
		maps.DeleteFunc(a.log, func(index, _ uint64) bool { return from <= index && index <= to })
	})
}

// storedEntries runs in raft's main loop, so the node's role cannot have changed since the write began.
func (a *auditor) storedEntries(entries []*raft.Log) {
	a.audit(func() {
		if a.process.IsLeader() {
			a.checkLeader(entries[0].Term)
		}
		for _, entry := range entries {
			a.checkLogMatching(entry)
			a.log[entry.Index] = entry.Term
		}
	})
}

// checkLogMatching checks that an index and a term determine an entry and its predecessor, and so the whole log before it.
func (a *auditor) checkLogMatching(entry *raft.Log) {
	if a.ledger == nil {
		return
	}
	at := position{entry.Index, entry.Term}
	sum := crc32.Update(uint32(entry.Type), crc32.IEEETable, entry.Data)
	if firstValue(a.ledger.checksums, at, sum) != sum {
		a.world.fail(logMatching, "%v stores entry %d of term %d with other data than another node", a.machine, at.index, at.term)
	}
	if previous := a.termAt(at.index - 1); previous != 0 && firstValue(a.ledger.previousTerms, at, previous) != previous {
		a.world.fail(logMatching, "%v stores entry %d of term %d after an entry of term %d, and another node after one of term %d",
			a.machine, at.index, at.term, previous, a.ledger.previousTerms[at])
	}
}

// checkLeader checks a node that acts as the leader of a term.
func (a *auditor) checkLeader(term uint64) {
	if a.ledger == nil || a.ledger.leaders[term] == a.machine {
		return
	}
	if first := firstValue(a.ledger.leaders, term, a.machine); first != a.machine {
		a.world.fail(oneLeader, "%v and %v both lead term %d", first, a.machine, term)
	}
	if a.numbers[voteTermKey] == term {
		a.checkVote(term, a.machine.address)
	}
	for index, c := range a.ledger.committed {
		if c.knownInTerm < term && !a.has(position{index, c.entryTerm}) {
			a.world.fail(leaderCompleteness, "%v leads term %d without the committed entry %d of term %d",
				a.machine, term, index, c.entryTerm)
		}
	}
}

// checkVote checks a vote of this node that a candidate has received.
func (a *auditor) checkVote(term uint64, candidate string) {
	if first := firstValue(a.votes, term, candidate); first != candidate {
		a.world.fail(oneVote, "%v votes for %s and for %s in term %d", a.machine, first, candidate, term)
	}
	if a.numbers[voteTermKey] < term {
		a.world.fail(durableStorage, "%v votes in term %d, but has not stored the vote", a.machine, term)
	}
	a.lastVoteTerm = max(a.lastVoteTerm, term)
	a.announcedTerm = max(a.announcedTerm, term)
}

// checkAccepted checks a request that this node has acknowledged to a leader.
func (a *auditor) checkAccepted(request *raft.AppendEntriesRequest) {
	a.announcedTerm = max(a.announcedTerm, request.Term)
	if a.numbers[currentTermKey] > request.Term {
		// A later leader may have replaced the entries while the response was under way.
		return
	}
	for _, entry := range request.Entries {
		if !a.has(position{entry.Index, entry.Term}) {
			a.world.fail(durableStorage, "%v has acknowledged entry %d of term %d, but does not store it",
				a.machine, entry.Index, entry.Term)
		}
	}
}

// applied records that an entry is committed, and checks that no node has applied another entry at its index.
func (a *auditor) applied(index uint64) {
	a.audit(func() {
		term := a.termAt(index)
		if term == 0 || a.ledger == nil {
			return
		}
		first := firstValue(a.ledger.committed, index, commit{entryTerm: term, knownInTerm: a.numbers[currentTermKey]})
		if first.entryTerm != term {
			a.world.fail(equalStates, "%v applies entry %d of term %d, and another node that of term %d",
				a.machine, index, term, first.entryTerm)
		}
	})
}
