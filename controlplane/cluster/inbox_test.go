package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestSkipAppliedEntries(t *testing.T) {
	for _, test := range []struct {
		applied  uint64
		previous uint64
		entries  []uint64
	}{
		{applied: 4, previous: 5, entries: []uint64{6, 7}},
		{applied: 5, entries: []uint64{6, 7}},
		{applied: 6, entries: []uint64{7}},
		{applied: 9},
	} {
		request := &raft.AppendEntriesRequest{PrevLogEntry: 5, PrevLogTerm: 2, Entries: []*raft.Log{{Index: 6}, {Index: 7}}}
		skipAppliedEntries(request, test.applied)
		var entries []uint64
		for _, entry := range request.Entries {
			entries = append(entries, entry.Index)
		}
		if request.PrevLogEntry != test.previous || !slices.Equal(entries, test.entries) {
			t.Errorf("at applied index %d, the request has the entries %v after %d; want %v after %d",
				test.applied, entries, request.PrevLogEntry, test.entries, test.previous)
		}
	}
}

// logBesideSnapshot returns a log with the entries 1 to last, all of term 2, beside a snapshot at index 5.
func logBesideSnapshot(t *testing.T, last, snapshotTerm uint64) *boundedLog {
	t.Helper()
	log := newBoundedLog(memoryLog{raft.NewInmemStore()})
	log.listSnapshots = func() ([]*raft.SnapshotMeta, error) { return []*raft.SnapshotMeta{{Index: 5, Term: snapshotTerm}}, nil }
	for index := uint64(1); index <= last; index++ {
		if err := log.StoreLog(&raft.Log{Index: index, Term: 2, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
	return log
}

func TestFinishSnapshotInstall(t *testing.T) {
	for _, test := range []struct {
		name                     string
		last, snapshotTerm, want uint64
	}{
		{"the node's own snapshot", 7, 2, 7},
		{"a snapshot after the log", 3, 2, 0},
		{"a snapshot that contradicts the log", 7, 3, 0},
	} {
		log := logBesideSnapshot(t, test.last, test.snapshotTerm)
		if err := log.finishSnapshotInstall(); err != nil {
			t.Fatal(err)
		}
		if last, err := log.LastIndex(); err != nil || last != test.want {
			t.Errorf("%s: the log ends at %d (%v), want %d", test.name, last, err, test.want)
		}
	}
}

func TestEntriesAfterInstalledSnapshot(t *testing.T) {
	log := logBesideSnapshot(t, 0, 3)
	entry := raft.Log{Term: 9}
	if err := log.GetLog(6, &entry); err != nil || entry.Term != 0 {
		t.Errorf("the entry after the snapshot has term %d (%v); want term 0, which any entry replaces", entry.Term, err)
	}
	if err := log.GetLog(5, &entry); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry of the snapshot gave %v, want ErrLogNotFound", err)
	}
}

func TestRemovedNodeIsNotSentItsRemoval(t *testing.T) {
	membership := func(index uint64, servers ...Server) *raft.Log {
		return &raft.Log{Index: index, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(initialConfiguration(servers))}
	}
	a := Server{ID: "a", Address: "a:1"}
	b := Server{ID: "b", Address: "b:1"}
	for _, test := range []struct {
		name     string
		entry    *raft.Log
		isMember bool
		want     bool
	}{
		{"the removal, before raft has updated its membership", membership(9, a), true, true},
		{"the removal, with later entries", membership(8, a), false, true},
		{"a membership from before the node was added", membership(8, a), true, false},
		{"a membership with the node", membership(9, a, b), true, false},
	} {
		isReplicatingTo := func(uint64, raft.ServerID, raft.ServerAddress) bool { return test.isMember }
		tr := newTransport(nil, isReplicatingTo, nil, func() uint64 { return 9 })
		if got := tr.announcesRemoval("b", "b:1", &raft.AppendEntriesRequest{Entries: []*raft.Log{test.entry}}); got != test.want {
			t.Errorf("%s: announcesRemoval = %v, want %v", test.name, got, test.want)
		}
	}
}
