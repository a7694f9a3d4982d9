package fsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/state"
)

// FSM applies committed log entries to a store.
type FSM struct {
	store         *state.Store
	configuration func(index uint64, c raft.Configuration)
}

var (
	_ raft.FSM                = (*FSM)(nil)
	_ raft.ConfigurationStore = (*FSM)(nil)
)

// New returns an adapter for the store. It calls configuration, which may be
// nil, with each committed membership, in log order.
func New(store *state.Store, configuration func(index uint64, c raft.Configuration)) *FSM {
	return &FSM{store: store, configuration: configuration}
}

// Apply applies one entry and returns a []state.Result with one Result per Txn. It panics on an entry that
// it cannot decode, because skipping the entry would make this replica diverge. If the entry has
// Extensions, the caller must already have verified the data against the checksum in them.
func (f *FSM) Apply(log *raft.Log) any {
	entry, err := state.DecodeEntry(log.Data, len(log.Extensions) > 0)
	if err != nil {
		panic(fmt.Sprintf("fsm: decode entry %d: %v", log.Index, err))
	}
	return f.store.ApplyEntry(log.Index, entry)
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *FSM) StoreConfiguration(index uint64, c raft.Configuration) {
	if f.configuration != nil {
		f.configuration(index, c)
	}
}

// Snapshot returns the newest View, ready to be persisted.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{f.store.View()}, nil
}

// Restore replaces the state with a raft snapshot. A damaged snapshot changes nothing.
func (f *FSM) Restore(source io.ReadCloser) error {
	return errors.Join(Read(bufio.NewReaderSize(source, 64<<10), f.store), source.Close())
}

type snapshot struct {
	view *state.View
}

// Persist writes the View's stream to the sink.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	w := bufio.NewWriterSize(sink, 64<<10)
	err := Write(w, s.view)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		return errors.Join(fmt.Errorf("persist raft snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release does nothing: the garbage collector frees the View.
func (snapshot) Release() {}
