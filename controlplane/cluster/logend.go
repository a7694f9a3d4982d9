package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/file/durable"
)

// endSuffix ends the name of the file that records the last index of a log.
const endSuffix = ".end"

// lastIndexLog records the log's last index in a second file, to detect the loss of the newest entries.
//
// bbolt does not checksum its page references, and its free pages contain earlier versions of the
// tree. One flipped bit can therefore turn the log into an older, perfectly valid log, which no
// checksum of an entry reveals.
//
// The mark never exceeds the last index on disk: it is raised after an append, and lowered before a
// truncation. Raising it needs no fsync, because a mark that a power failure leaves behind only
// makes the check weaker.
type lastIndexLog struct {
	LogStore

	// mu makes each append or truncation atomic with the update of the recorded last index.
	mu   sync.Mutex
	file *os.File
}

// openLastIndexLog wraps a log in a lastIndexLog, which records the last index in the file at path. It returns
// ErrDamaged if the log ends before the recorded index.
func openLastIndexLog(log LogStore, path string) (LogStore, error) {
	isOutdated, err := checkNotTruncated(log, path)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	l := &lastIndexLog{LogStore: log, file: file}
	if isOutdated {
		if err := l.lowerLastIndexAndSync(0); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return l, nil
}

// checkNotTruncated returns ErrDamaged if a log ends before the index that the file at path records. An empty log is not
// damaged, because older versions of Postern empty the log when they install a snapshot, without updating that file.
// isOutdated is true in that case.
func checkNotTruncated(log LogStore, path string) (isOutdated bool, err error) {
	last, err := log.LastIndex()
	if err != nil {
		return false, err
	}
	marked, err := readRecordedLastIndex(path)
	if err != nil {
		return false, err
	}
	if last > 0 && last < marked {
		return false, fmt.Errorf("%w: the log ends at index %d, but had entries up to index %d", ErrDamaged, last, marked)
	}
	return last < marked, nil
}

// The file contains the index and a CRC-32 of the index.
const (
	markIndexSize = 8
	markSize      = markIndexSize + crc32.Size
)

// readRecordedLastIndex returns the last index that the file records. It returns 0, which every log satisfies, if the record
// is missing or corrupt.
func readRecordedLastIndex(path string) (uint64, error) {
	mark, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	if len(mark) < markSize || binary.BigEndian.Uint32(mark[markIndexSize:]) != crc32.ChecksumIEEE(mark[:markIndexSize]) {
		return 0, nil
	}
	return binary.BigEndian.Uint64(mark), nil
}

func (l *lastIndexLog) recordLastIndex(index uint64) error {
	mark := binary.BigEndian.AppendUint64(make([]byte, 0, markSize), index)
	mark = binary.BigEndian.AppendUint32(mark, crc32.ChecksumIEEE(mark))
	_, err := l.file.WriteAt(mark, 0)
	return err
}

func (l *lastIndexLog) lowerLastIndexAndSync(index uint64) error {
	if err := l.recordLastIndex(index); err != nil {
		return err
	}
	return durable.Sync(l.file)
}

// StoreLog implements raft.LogStore.
func (l *lastIndexLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (l *lastIndexLog) StoreLogs(logs []*raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.LogStore.StoreLogs(logs); err != nil || len(logs) == 0 {
		return err
	}
	// Ignore a failure to record the new last index. The entries are already durable, and a recorded index
	// that is too low is harmless.
	_ = l.recordLastIndex(logs[len(logs)-1].Index)
	return nil
}

// DeleteRange implements raft.LogStore.
func (l *lastIndexLog) DeleteRange(from, to uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to >= last {
		// Reset the recorded last index to 0 before deleting the end of the log. The log may have gaps, so
		// its new last index is not known yet. The next append records it again.
		if err := l.lowerLastIndexAndSync(0); err != nil {
			return err
		}
	}
	return l.LogStore.DeleteRange(from, to)
}

// Close implements io.Closer.
func (l *lastIndexLog) Close() error { return errors.Join(l.LogStore.Close(), l.file.Close()) }
