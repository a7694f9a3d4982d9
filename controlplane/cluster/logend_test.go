package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// withLog opens the log at path, calls use, and closes the log.
func withLog(t *testing.T, path string, use func(LogStore) error) {
	t.Helper()
	log, err := openBolt(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(use(log), log.Close()); err != nil {
		t.Fatal(err)
	}
}

func appendEntries(from, to uint64) func(LogStore) error {
	return func(log LogStore) error {
		for i := from; i <= to; i++ {
			if err := log.StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 300)}); err != nil {
				return err
			}
		}
		return nil
	}
}

// TestOlderTreeIsRefused points the log's bucket at every page of the file in turn. Free pages
// contain earlier versions of the tree, and none of them may pass for the whole log.
func TestOlderTreeIsRefused(t *testing.T) {
	const entries = 8
	path := filepath.Join(t.TempDir(), logName)
	withLog(t, path, appendEntries(1, entries))
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	file := &boltFile{f: f}
	if err := errors.Join(file.readMeta(), f.Close()); err != nil {
		t.Fatal(err)
	}
	root := whole[int64(file.root)*file.pageSize:][:file.pageSize]
	buckets, err := readPageElements(root, file.pageSize, keyRange{},
		func(from, n int64) ([]byte, error) { return root[from : from+n], nil })
	if err != nil || string(buckets[1].key) != entriesBucket {
		t.Fatalf("the buckets are %v: %v", buckets, err)
	}
	caughtByMark := 0
	for page := range file.pages {
		nativeEndian.PutUint64(root[buckets[1].value:], page)
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
		log, err := openBolt(path, nil)
		if err != nil {
			if verifyBoltFile(path) == nil && errors.Is(err, ErrDamaged) {
				caughtByMark++
			}
			continue
		}
		last, err := log.LastIndex()
		if err := errors.Join(err, log.Close()); err != nil || last != entries {
			t.Errorf("with page %d as its root, the log opens and ends at %d, want %d: %v", page, last, entries, err)
		}
	}
	if caughtByMark == 0 {
		t.Error("no page contained an earlier version of the log")
	}
}

// TestTruncatedLogOpens checks that entries which raft deletes on purpose do not count as lost.
func TestTruncatedLogOpens(t *testing.T) {
	path := filepath.Join(t.TempDir(), logName)
	withLog(t, path, appendEntries(1, 8))
	withLog(t, path, func(log LogStore) error { return log.DeleteRange(5, 8) })
	withLog(t, path, appendEntries(5, 6))
	withLog(t, path, func(log LogStore) error { return log.DeleteRange(1, 6) })
	withLog(t, path, appendEntries(20, 20))
}
