package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/posternhq/postern/controlplane/cluster/raftlog"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/lockfile"
)

// These are the file names in a node's directory.
const (
	logName = "raft.db"
	// lockName is the lock file that keeps a second node from using the directory.
	lockName = "log.lock"
	// legacyLogDirName is the directory in which earlier releases stored the raft log, before raft.db.
	legacyLogDirName = "log"
	// convertingName is the temporary name of a log that is being converted from an earlier version's
	// format.
	convertingName = "raft.db.converting"
	// convertedName is the temporary name of an earlier version's log while it is being deleted after the
	// conversion.
	convertedName = "log.converted"
)

// lockedLog is a log that unlocks the node's directory when it is closed.
type lockedLog struct {
	LogStore
	unlock func() error
}

// Close implements io.Closer.
func (l *lockedLog) Close() error { return errors.Join(l.LogStore.Close(), l.unlock()) }

// openWithDirLock locks the node's directory with lock, and then calls open.
func openWithDirLock(dir string, lock func(name string) (func() error, error), open func() (LogStore, error)) (LogStore, error) {
	unlock, err := lock(filepath.Join(dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("open directory %s: %w", dir, err)
	}
	log, err := open()
	if err != nil {
		return nil, errors.Join(err, unlock())
	}
	return &lockedLog{log, unlock}, nil
}

// OpenLog is the default of Config.OpenLog, for callers that wrap the log.
func OpenLog(dir string) (LogStore, error) { return openLog(dir, nil) }

// openLog opens the log in a node's folder, or creates it. It converts the log of an earlier version.
func openLog(dir string, disk *fault.Set) (LogStore, error) {
	return openWithDirLock(dir, lockfile.Lock, func() (LogStore, error) {
		if err := migrateLegacyLog(dir, disk); err != nil {
			return nil, err
		}
		return openRewritableLog(filepath.Join(dir, logName), disk)
	})
}

// openStoppedNodeLog opens the log of a stopped node. Unlike openLog, it writes nothing.
func openStoppedNodeLog(dir string) (LogStore, error) {
	return openWithDirLock(dir, lockfile.LockToRead, func() (LogStore, error) {
		switch used, err := hasBoltLog(dir); {
		case err != nil:
			return nil, err
		case used:
			return readBolt(filepath.Join(dir, logName))
		case !exists(filepath.Join(dir, legacyLogDirName)):
			return nil, fmt.Errorf("the log of the node is missing: %s", filepath.Join(dir, logName))
		}
		log := memoryLog{raft.NewInmemStore()}
		return log, copyLegacyLog(log, dir)
	})
}

// memoryLog is a log without a file.
type memoryLog struct{ *raft.InmemStore }

// Close implements io.Closer.
func (memoryLog) Close() error { return nil }

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// migrateLegacyLog converts an earlier version's log to raft.db. raft.db appears only when it is complete,
// and the old log is deleted after that. After a crash or an error such as a full disk, the next start
// therefore finds a complete log.
func migrateLegacyLog(dir string, disk *fault.Set) error {
	converting, converted := filepath.Join(dir, convertingName), filepath.Join(dir, convertedName)
	if err := errors.Join(
		os.RemoveAll(converting), os.RemoveAll(converted), os.RemoveAll(filepath.Join(dir, "log.converting")),
	); err != nil {
		return fmt.Errorf("remove the files left by a log conversion: %w", err)
	}
	earlier := filepath.Join(dir, legacyLogDirName)
	if !exists(earlier) {
		return nil
	}
	if done, err := hasBoltLog(dir); err != nil {
		return err
	} else if !done {
		to, err := openBolt(converting, disk)
		if err != nil {
			return err
		}
		if err := errors.Join(copyLegacyLog(to, dir), to.Close()); err != nil {
			err = errors.Join(err, os.RemoveAll(converting))
			return fmt.Errorf("convert the raft log %s, which needs free space equal to its size: %w", earlier, err)
		}
		if err := os.Rename(converting, filepath.Join(dir, logName)); err != nil {
			return fmt.Errorf("convert the raft log: %w", err)
		}
		if err := durable.SyncFolder(dir); err != nil {
			return fmt.Errorf("convert the raft log: %w", err)
		}
	}
	// Rename the old log first so that it disappears atomically. A partly deleted log would look damaged.
	if err := os.Rename(earlier, converted); err != nil {
		return fmt.Errorf("remove the converted raft log: %w", err)
	}
	if err := errors.Join(durable.SyncFolder(dir), os.RemoveAll(converted)); err != nil {
		return fmt.Errorf("remove the converted raft log: %w", err)
	}
	return nil
}

// hasBoltLog reports whether raft.db contains the node's log. If the directory also has a log in the old
// format, there are three cases. If raft.db is a complete conversion of that log, the result is true. If
// raft.db is empty, the result is false; a very old release leaves such a file when it fails to start. If
// raft.db contains a different log, hasBoltLog returns an error.
func hasBoltLog(dir string) (bool, error) {
	name := filepath.Join(dir, logName)
	if !exists(name) {
		return false, nil
	}
	if !exists(filepath.Join(dir, legacyLogDirName)) {
		return true, nil
	}
	log, err := readBolt(name)
	if err != nil {
		return false, err
	}
	defer log.Close()
	last, err := log.LastIndex()
	if err != nil {
		return false, err
	}
	term, err := log.Get([]byte(keyCurrentTerm))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) || last == 0 && len(term) == 0 {
		return false, nil
	} else if err != nil {
		return false, err
	}
	earlier, err := readLegacyLog(dir)
	if err != nil {
		return false, err
	}
	if n := len(earlier.Entries); n > 0 && earlier.Entries[n-1].Index != last || n == 0 && last != 0 ||
		string(earlier.Values[keyCurrentTerm]) != string(term) {
		return false, fmt.Errorf(
			"directory %s has two raft logs, %s and %s of an earlier version: move away the one that is not in use",
			dir, logName, legacyLogDirName)
	}
	return true, nil
}

// copyBatchBytes is how much of a log is copied in one write.
const copyBatchBytes = 4 << 20

func readLegacyLog(dir string) (*raftlog.Log, error) {
	log, err := raftlog.Read(filepath.Join(dir, legacyLogDirName))
	if errors.Is(err, raftlog.ErrDamaged) {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return log, err
}

// copyLegacyLog copies the log of an earlier version, with the term and the votes.
func copyLegacyLog(to LogStore, dir string) error {
	from, err := readLegacyLog(dir)
	if err != nil {
		return err
	}
	var batch []*raft.Log
	size := 0
	for i, log := range from.Entries {
		if !isEntryIntact(log) {
			return fmt.Errorf("%w: entry %d has changed since it was written", ErrDamaged, log.Index)
		}
		batch, size = append(batch, log), size+entryBytes(log)
		if size >= copyBatchBytes || i == len(from.Entries)-1 {
			if err := to.StoreLogs(batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	for key, value := range from.Values {
		if err := to.Set([]byte(key), value); err != nil {
			return err
		}
	}
	return nil
}
