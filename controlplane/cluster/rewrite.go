package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// rewritingSuffix is appended to the name of a log file's copy while the copy is incomplete.
const rewritingSuffix = ".rewriting"

// rewritableLog is a raft log whose bbolt file can be replaced with a fresh copy while raft uses it. bbolt
// does not erase the pages that it frees, so copying is the only way to remove deleted entries from the
// file.
type rewritableLog struct {
	path string
	disk *fault.Set

	// mu is write-locked while the file is being replaced.
	mu    sync.RWMutex
	inner LogStore
}

// openRewritableLog opens the log in a file, or creates it.
func openRewritableLog(path string, disk *fault.Set) (LogStore, error) {
	if err := os.RemoveAll(path + rewritingSuffix); err != nil {
		return nil, err
	}
	inner, err := openBolt(path, disk)
	if err != nil {
		return nil, err
	}
	// bbolt syncs the content of a file that it creates, but not the file's name.
	if err := durable.SyncFolder(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	return &rewritableLog{path: path, disk: disk, inner: inner}, nil
}

// rewrite implements rewriter.
func (l *lockedLog) rewrite() error {
	if file, ok := l.LogStore.(rewriter); ok {
		return file.rewrite()
	}
	return nil
}

// rewrite implements rewriter. It replaces the log file with a fresh copy. Raft is blocked meanwhile, so
// the log should be short. A crash leaves either the old or the new file, each with all entries. If the
// file can't be reopened, all log operations fail until a later rewrite succeeds.
func (l *rewritableLog) rewrite() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.inner.Close(); err != nil {
		return err
	}
	copied := l.path + rewritingSuffix
	err := copyBolt(copied, l.path)
	if err == nil {
		err = os.Rename(copied, l.path)
	}
	err = errors.Join(err, os.RemoveAll(copied))
	// Sync the directory before reopening the log. Otherwise a crash could undo the rename, and lose
	// entries that were written to the new file and acknowledged.
	if syncErr := durable.SyncFolder(filepath.Dir(l.path)); syncErr != nil {
		return errors.Join(err, syncErr)
	}
	inner, openErr := openBolt(l.path, l.disk)
	if openErr == nil {
		l.inner = inner
	}
	return errors.Join(err, openErr)
}

// copyBolt copies the buckets of a closed log into a new file, and syncs that file.
func copyBolt(to, from string) (err error) {
	source, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := bbolt.Open(to, 0o600, &bbolt.Options{NoFreelistSync: true})
	if err != nil {
		return err
	}
	return errors.Join(bbolt.Compact(target, source, copyBatchBytes), target.Close())
}

// FirstIndex implements raft.LogStore.
func (l *rewritableLog) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (l *rewritableLog) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.LastIndex()
}

// GetLog implements raft.LogStore.
func (l *rewritableLog) GetLog(index uint64, log *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.GetLog(index, log)
}

// StoreLog implements raft.LogStore.
func (l *rewritableLog) StoreLog(log *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.StoreLog(log)
}

// StoreLogs implements raft.LogStore.
func (l *rewritableLog) StoreLogs(logs []*raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore.
func (l *rewritableLog) DeleteRange(from, to uint64) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.DeleteRange(from, to)
}

// Set implements raft.StableStore.
func (l *rewritableLog) Set(key, value []byte) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.Set(key, value)
}

// Get implements raft.StableStore.
func (l *rewritableLog) Get(key []byte) ([]byte, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.Get(key)
}

// SetUint64 implements raft.StableStore.
func (l *rewritableLog) SetUint64(key []byte, value uint64) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.SetUint64(key, value)
}

// GetUint64 implements raft.StableStore.
func (l *rewritableLog) GetUint64(key []byte) (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.GetUint64(key)
}

// Close implements io.Closer.
func (l *rewritableLog) Close() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.inner.Close()
}
