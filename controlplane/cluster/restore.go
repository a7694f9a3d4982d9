package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
)

// startRaftFromDisk starts raft from the contents of the node's directory. If the newest raft snapshot is damaged,
// raft uses the older snapshot, provided that the log has all entries since then. Otherwise, the error
// names the damaged files.
func (n *Node) startRaftFromDisk(
	rc *raft.Config, log *boundedLog, stable raft.StableStore, kept *trackedSnapshotStore, t *transport,
) (r *raft.Raft, err error) {
	from := &fallbackSnapshotStore{trackedSnapshotStore: kept, dir: filepath.Join(n.cfg.Dir, "snapshots")}
	if err := from.findDamagedSnapshots(); err != nil {
		return nil, n.withRecoveryAdvice(err)
	}
	defer func() {
		// Raft panics if the log lacks the entries after the snapshot.
		switch p := recover().(type) {
		case nil:
		case runtime.Error:
			panic(p)
		case error:
			if errors.Is(p, raft.ErrLogNotFound) {
				p = errors.New("the log lacks entries")
			}
			logErr := fmt.Errorf("%s: %w", filepath.Join(n.cfg.Dir, logName), p)
			r, err = nil, n.withRecoveryAdvice(joinErrors(append(from.unusable, logErr)...))
		default:
			panic(p)
		}
	}()
	var wrapped RaftTransport = t
	if n.cfg.WrapTransport != nil {
		wrapped = n.cfg.WrapTransport(t, t.requests)
	}
	r, err = raft.NewRaft(rc, n.fsm, log, stable, from, wrapped)
	switch {
	case err == nil:
		from.started.Store(true)
		from.removeDamagedSnapshots(n)
		return r, nil
	case len(from.unusable) > 0 || n.fsm.restoreErr != nil:
		return nil, n.withRecoveryAdvice(joinErrors(append(from.unusable, n.fsm.restoreErr)...))
	case log.damage.Load() != nil:
		return nil, n.withRecoveryAdvice(fmt.Errorf("%s: %w", filepath.Join(n.cfg.Dir, logName), *log.damage.Load()))
	}
	return nil, fmt.Errorf("start raft: %w", err)
}

// joinErrors joins errors in one line.
func joinErrors(errs ...error) (joined error) {
	for _, err := range errs {
		switch {
		case joined == nil:
			joined = err
		case err != nil:
			joined = fmt.Errorf("%w; %w", joined, err)
		}
	}
	return joined
}

// withRecoveryAdvice adds advice for the operator to an error about damaged data.
func (n *Node) withRecoveryAdvice(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, state.ErrUnopened) {
		// The data is not damaged: the files have the wrong owner, or the sealing key is wrong. So do not
		// advise replacing the node.
		return err
	}
	if !errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return fmt.Errorf("%w. %s", err, n.recoveryAdvice())
}

// recoveryAdvice explains how a node without usable data can rejoin the cluster.
func (n *Node) recoveryAdvice() string {
	// Only `postern cluster` sets cfg.Disk, to inject faults. It has its own commands for replacing a node.
	if n.cfg.Disk != nil {
		return fmt.Sprintf("Replace it by `postern cluster remove %s` and `postern cluster add node`", n.cfg.ID)
	}
	return fmt.Sprintf(
		"If the cluster has other nodes, run `postern admin peers remove %s` there, delete the directory %s, and start this node with --join; otherwise start a new cluster from a backup, with `postern admin snapshot restore`",
		n.cfg.ID, n.cfg.Dir)
}

// fallbackSnapshotStore wraps the raft snapshot store while a node starts. Raft opens the snapshots from newest to
// oldest until it can restore one.
type fallbackSnapshotStore struct {
	*trackedSnapshotStore
	dir     string
	started atomic.Bool
	// newest identifies the newest snapshot that was ever taken, according to the directory names.
	newest struct{ term, index uint64 }
	// unusable holds the reasons why snapshots could not be used, and damaged holds their directories.
	unusable []error
	damaged  []string
}

// findDamagedSnapshots looks for snapshots that raft ignores because their metadata is damaged.
func (f *fallbackSnapshotStore) findDamagedSnapshots() error {
	kept, err := f.List()
	if err != nil {
		return err
	}
	listed := map[string]bool{}
	for _, s := range kept {
		listed[s.ID] = true
	}
	folders, err := os.ReadDir(f.dir)
	// A store other than the file store has no directory.
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, d := range folders {
		var term, index, at uint64
		if _, err := fmt.Sscanf(d.Name(), "%d-%d-%d", &term, &index, &at); err != nil || !d.IsDir() {
			continue
		}
		if filepath.Ext(d.Name()) == ".tmp" {
			// A crash interrupted the writing of this snapshot.
			f.damaged = append(f.damaged, d.Name())
			continue
		}
		if index > f.newest.index {
			f.newest.term, f.newest.index = term, index
		}
		if listed[d.Name()] {
			continue
		}
		if _, source, err := f.SnapshotStore.Open(d.Name()); err != nil {
			f.markUnusable(d.Name(), err)
		} else if err := source.Close(); err != nil {
			// The snapshot is intact, and raft has not deleted it yet.
			return err
		}
	}
	if len(kept) == 0 && f.newest.index > 0 {
		return f.checkLogCoversSince(0)
	}
	return nil
}

func (f *fallbackSnapshotStore) markUnusable(id string, err error) {
	f.unusable = append(f.unusable, fmt.Errorf("raft snapshot %s: %w", filepath.Join(f.dir, id), err))
	if !errors.Is(err, fs.ErrPermission) {
		f.damaged = append(f.damaged, id)
	}
}

// Open implements raft.SnapshotStore.
func (f *fallbackSnapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := f.SnapshotStore.Open(id)
	if f.started.Load() {
		return meta, source, err
	}
	if errors.Is(errors.Join(f.unusable...), fs.ErrPermission) && err == nil {
		// Do not fall back. The newer snapshot is intact, and the operator can easily fix its permissions.
		return nil, nil, errors.Join(fs.ErrPermission, source.Close())
	}
	if err != nil {
		f.markUnusable(id, err)
		return nil, nil, err
	}
	if meta.Index < f.newest.index {
		if err := f.checkLogCoversSince(meta.Index); err != nil {
			f.unusable = append(f.unusable, err)
			return nil, nil, errors.Join(err, source.Close())
		}
	}
	return meta, source, nil
}

// checkLogCoversSince checks that the log contains all entries between an older snapshot and the newest
// snapshot.
func (f *fallbackSnapshotStore) checkLogCoversSince(index uint64) error {
	var last raft.Log
	for i := index + 1; i <= f.newest.index; i++ {
		if err := f.log.LogStore.GetLog(i, &last); err != nil {
			return joinErrors(append(f.unusable, fmt.Errorf("the log lacks entry %d, which only that snapshot has", i))...)
		}
	}
	if last.Term != f.newest.term {
		return joinErrors(append(f.unusable, fmt.Errorf("entry %d of the log is not the one in that snapshot", f.newest.index))...)
	}
	return nil
}

// removeDamagedSnapshots deletes the damaged snapshots, which the older snapshot and the log have replaced.
func (f *fallbackSnapshotStore) removeDamagedSnapshots(n *Node) {
	for _, err := range f.unusable {
		n.cfg.Logger.Warn("a damaged raft snapshot is replaced by an older one and the log", "error", err)
	}
	for _, id := range f.damaged {
		if err := os.RemoveAll(filepath.Join(f.dir, id)); err != nil {
			n.cfg.Logger.Warn("can't remove a damaged raft snapshot", "error", err)
		}
	}
	f.unusable, f.damaged = nil, nil
}

// logPosition identifies an entry of the log.
type logPosition struct{ index, term uint64 }

// guardedFSM stops the node at an entry that it can't apply. If it went on, it
// would diverge from the other nodes.
type guardedFSM struct {
	*fsm.FSM
	store   *state.Store
	history viewHistory
	// onApply is called before an entry is applied. An error stops the node.
	onApply func(*raft.Log) error
	// last is the position of the last applied entry, or nil before the first.
	last atomic.Pointer[logPosition]
	// fail receives the error that stops the node. It has capacity 1.
	fail chan<- error
	// failed is true once an entry could not be applied. Only raft's FSM goroutine uses it, so it needs no
	// lock.
	failed bool
	// restoreErr is the reason why the last snapshot could not be restored. It is used only at startup.
	restoreErr error
}

// Apply implements raft.FSM. After a failure it returns nil.
func (f *guardedFSM) Apply(log *raft.Log) (results any) {
	if f.failed {
		return nil
	}
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if _, bug := p.(runtime.Error); bug {
			panic(p)
		}
		f.failed, results = true, nil
		f.fail <- fmt.Errorf(
			"entry %d of the log can't be applied: %v. Either a newer version of postern wrote it, and this node needs that version, too; or %w",
			log.Index, p, ErrDamaged)
	}()
	if !isEntryIntact(log) {
		panic("it has changed since it was written")
	}
	// The entry has a checksum in an unknown format, from a newer version. Remove the checksum, so that the
	// FSM treats the entry as unverified and validates it itself.
	if !hasKnownChecksum(log) && len(log.Extensions) > 0 {
		unsealed := *log
		unsealed.Extensions = nil
		log = &unsealed
	}
	if err := f.onApply(log); err != nil {
		panic(err)
	}
	results = f.FSM.Apply(log)
	f.last.Store(&logPosition{log.Index, log.Term})
	f.history.add(f.store)
	return results
}

// Snapshot implements raft.FSM.
func (f *guardedFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.failed {
		return nil, errors.New("the state is behind the log")
	}
	return f.FSM.Snapshot()
}

// Restore implements raft.FSM.
func (f *guardedFSM) Restore(source io.ReadCloser) error {
	f.restoreErr = f.FSM.Restore(source)
	return f.restoreErr
}
