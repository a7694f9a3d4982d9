package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/lockfile"
)

// ReadStoppedNodeState returns the state stored in the directory of a stopped node. A single node cannot know which of
// its last entries were committed, so ReadStoppedNodeState applies all of them. The result includes every write that
// this node acknowledged or voted for.
func ReadStoppedNodeState(dir string) (*state.View, error) {
	if started, err := HasData(dir); err != nil {
		return nil, err
	} else if !started {
		return nil, fmt.Errorf("directory %s contains no node data", dir)
	}
	id, err := readIdentity(filepath.Join(dir, identityName))
	if err != nil {
		return nil, err
	}
	if id.Diverged != "" {
		return nil, fmt.Errorf("%w: %s. Save the backup from another node", ErrDiverged, id.Diverged)
	}
	log, err := openStoppedNodeLog(dir)
	if errors.Is(err, lockfile.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the node, or save from the running cluster", err)
	}
	if err != nil {
		return nil, err
	}
	defer log.Close()
	store := state.New()
	f := fsm.New(store, nil)
	at, newest, unusable, err := restoreNewestSnapshot(dir, f)
	if err != nil {
		return nil, err
	}
	last, err := log.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("find the last index of the log: %w", err)
	}
	for i := at + 1; i <= last; i++ {
		if err := replayEntry(log, f, i); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, filepath.Join(dir, logName), joinErrors(err, unusable))
		}
	}
	if max(at, last) < newest {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, unusable)
	}
	return store.View(), nil
}

// restoreNewestSnapshot restores the newest intact raft snapshot and returns its index in at, or 0 if there is
// none. newest is the index of the newest snapshot, intact or not. unusable explains why any newer
// snapshots could not be restored.
func restoreNewestSnapshot(dir string, f *fsm.FSM) (at, newest uint64, unusable, err error) {
	snapshots := readSnapshots(dir)
	kept, err := snapshots.List()
	if err != nil {
		return 0, 0, nil, fmt.Errorf("list the raft snapshots: %w", err)
	}
	for _, s := range kept {
		newest = max(newest, s.Index)
		_, source, err := snapshots.Open(s.ID)
		if err == nil {
			err = f.Restore(source)
		}
		if err == nil {
			return s.Index, newest, unusable, nil
		}
		unusable = joinErrors(unusable, fmt.Errorf("raft snapshot %s: %w", filepath.Join(dir, "snapshots", s.ID), err))
	}
	return 0, newest, unusable, nil
}

// replayEntry applies an entry of the log.
func replayEntry(log LogStore, f *fsm.FSM, index uint64) (err error) {
	var entry raft.Log
	if err := log.GetLog(index, &entry); err != nil {
		return fmt.Errorf("entry %d: %w", index, err)
	}
	if entry.Index != index || !isEntryIntact(&entry) {
		return fmt.Errorf("entry %d has changed since it was written", index)
	}
	if entry.Type != raft.LogCommand {
		return nil
	}
	defer func() {
		// The FSM panics on an entry that it cannot apply.
		if p := recover(); p != nil {
			err = fmt.Errorf("entry %d can't be applied: %v", index, p)
		}
	}()
	f.Apply(&entry)
	return nil
}

// firstTerm is the term in which a new or restored cluster begins.
const firstTerm = 1

// RestoreOptions describes what happened after a backup was saved.
type RestoreOptions struct {
	// Seen is the highest version that edges or DNS servers may have received from an earlier restore of the backup.
	Seen uint64
	// MaxStaleness is the time after the cluster's start by which, according to the operator, no process serves the
	// old cluster's configuration. If it is 0, waits block until an operator confirms that.
	MaxStaleness time.Duration
}

// Restore creates the data directory of a node whose cluster starts with the state in v. All initial voters
// must use the same View, options and list of voters. Restore returns the cluster's first log index, which
// is greater than opts.Seen.
//
// The directory appears atomically once it is complete. Before that, fill adds the files of other packages
// to it.
func Restore(
	dir, id string, voters []Server, v *state.View, opts RestoreOptions, fill func(dir string) error,
) (index uint64, err error) {
	if started, err := HasData(dir); err != nil {
		return 0, err
	} else if started {
		return 0, fmt.Errorf("directory %s already contains a node's data: choose another data directory, or move this one away", dir)
	}
	building := dir + ".restoring"
	// Remove the remains of an interrupted attempt.
	if err := os.RemoveAll(building); err != nil {
		return 0, fmt.Errorf("make the node's directory: %w", err)
	}
	if err := createDataDir(building); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(building)) }()
	index = fsm.RestoreIndex(max(v.Index(), opts.Seen))
	backupVersion := v.Index()
	v, err = v.WithUnknownLeases(opts.MaxStaleness.Milliseconds())
	if err != nil {
		return 0, err
	}
	if err := initRestoredDir(building, index, voters, v); err != nil {
		return 0, err
	}
	clusterID, err := openClusterFile(building)
	if err != nil {
		return 0, err
	}
	if err := clusterID.setUnlessIdentified(restoredIdentity(v, backupVersion, index, voters)); err != nil {
		return 0, err
	}
	if err := fill(building); err != nil {
		return 0, err
	}
	identity, err := openIdentity(building, id, rand.Reader)
	if err != nil {
		return 0, err
	}
	if err := identity.setStarted(); err != nil {
		return 0, err
	}
	// Replace the directory only if it is empty. A node that is waiting to join has files in its directory.
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("replace the node's directory, which must be empty: %w", err)
	}
	if err := os.Rename(building, dir); err != nil {
		return 0, fmt.Errorf("replace the node's directory: %w", err)
	}
	return index, durable.SyncFolder(filepath.Dir(dir))
}

// initRestoredDir initializes the directory of a restored node. It writes the state v as the first raft snapshot, and
// creates an empty log that stores only the term.
func initRestoredDir(dir string, index uint64, voters []Server, v *state.View) error {
	snapshots, err := OpenSnapshots(dir, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	// The snapshot store's Create method needs a transport, but only to encode the voters' addresses, so an
	// in-memory transport is enough.
	_, encoder := raft.NewInmemTransport("")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, index, firstTerm, initialConfiguration(voters), index, encoder)
	if err != nil {
		return fmt.Errorf("create the first raft snapshot: %w", err)
	}
	if err := fsm.WriteRestored(sink, v, index); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("write the first raft snapshot: %w", err)
	}
	log, err := openBolt(filepath.Join(dir, logName), nil)
	if err != nil {
		return err
	}
	return errors.Join(log.SetUint64([]byte(keyCurrentTerm), firstTerm), log.Close())
}
