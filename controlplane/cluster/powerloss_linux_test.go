package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/test/powerloss"
)

// powerLab crashes at each sync system call of a write to a data directory.
type powerLab struct {
	t    *testing.T
	dir  string
	disk *powerloss.Disk
}

func newPowerLab(t *testing.T) *powerLab {
	root := t.TempDir()
	disk, err := powerloss.Open(root)
	l := &powerLab{t: t, dir: filepath.Join(root, "node"), disk: disk}
	l.must(err)
	t.Cleanup(func() { _ = disk.Close() })
	return l
}

func (l *powerLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// check checks that a crash during a write leaves the old or the new data, and a power failure after it the new data.
func (l *powerLab) check(name string, write func() error) {
	l.t.Helper()
	before := l.dataAfter(l.copyWritten)
	var during []string
	err := powerloss.InterceptSyncs(l.t, write, func(path string) {
		l.must(l.disk.Sync(path))
		during = append(during, l.dataAfter(l.disk.CopySynced), l.dataAfter(l.copyWritten))
	})
	l.must(err)
	after := l.dataAfter(l.copyWritten)
	if got := l.dataAfter(l.disk.CopySynced); got != after {
		l.t.Fatalf("%s: a power failure afterwards leaves %s, want %s", name, got, after)
	}
	for _, got := range during {
		if got != before && got != after {
			l.t.Fatalf("%s: a crash leaves %s, want %s or %s", name, got, before, after)
		}
	}
}

func (l *powerLab) copyWritten(to string) error { return os.CopyFS(to, os.DirFS(filepath.Dir(l.dir))) }

// dataAfter describes what a node finds in the copy that crash makes.
func (l *powerLab) dataAfter(crash func(to string) error) string {
	root := l.t.TempDir()
	l.must(crash(root))
	dir := filepath.Join(root, filepath.Base(l.dir))
	l.must(os.MkdirAll(dir, 0o700))
	return fmt.Sprintf("%q", slices.Concat(l.readLog(dir), l.readSnapshots(dir), l.readFiles(dir, "*.json")))
}

func (l *powerLab) readLog(dir string) (data []string) {
	log, err := OpenLog(dir)
	l.must(err)
	defer log.Close()
	// A missing value counts as empty.
	term, _ := log.GetUint64([]byte(keyCurrentTerm))
	vote, _ := log.Get([]byte(keyLastVoteCand))
	last, err := log.LastIndex()
	l.must(err)
	for index := range last + 1 {
		var entry raft.Log
		if log.GetLog(index, &entry) == nil {
			data = append(data, fmt.Sprintf("entry %d of term %d", index, entry.Term))
		}
	}
	return append(data, fmt.Sprintf("term %d, vote %s", term, vote))
}

func (l *powerLab) readSnapshots(dir string) (data []string) {
	store, err := OpenSnapshots(dir, hclog.NewNullLogger())
	l.must(err)
	snapshots, err := store.List()
	l.must(err)
	for _, snapshot := range snapshots {
		data = append(data, l.readFiles(filepath.Join(dir, "snapshots", snapshot.ID), "*")...)
	}
	return data
}

func (l *powerLab) readFiles(dir, pattern string) (data []string) {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	l.must(err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		l.must(err)
		data = append(data, fmt.Sprintf("%s: %x", filepath.Base(path), dataChecksum(content)))
	}
	return data
}

func TestPowerLossKeepsLog(t *testing.T) {
	l := newPowerLab(t)
	var log LogStore
	l.check("create the directory", func() error { return createDataDir(l.dir) })
	l.check("open", func() (err error) {
		log, err = OpenLog(l.dir)
		return err
	})
	defer log.Close()
	entry := func(index, term uint64) *raft.Log {
		// The size makes the file grow.
		return &raft.Log{Index: index, Term: term, Data: bytes.Repeat([]byte("x"), 10<<10)}
	}
	l.check("store the term", func() error { return log.SetUint64([]byte(keyCurrentTerm), 2) })
	l.check("vote", func() error { return log.Set([]byte(keyLastVoteCand), []byte("n2")) })
	l.check("append", func() error { return log.StoreLogs([]*raft.Log{entry(1, 2), entry(2, 2), entry(3, 2)}) })
	// The system may write a file back without a sync.
	l.must(l.disk.Sync(filepath.Join(l.dir, logName+endSuffix)))
	l.check("truncate", func() error { return log.DeleteRange(3, 3) })
	l.check("compact", func() error { return log.DeleteRange(1, 1) })
	l.check("rewrite", log.(rewriter).rewrite)
	l.check("append to the new file", func() error { return log.StoreLog(entry(3, 3)) })
}

func TestPowerLossKeepsSnapshots(t *testing.T) {
	l := newPowerLab(t)
	_, encoder := raft.NewInmemTransport("")
	for index := range uint64(retainedSnapshots + 1) {
		l.check("take a snapshot", func() error {
			store, err := OpenSnapshots(l.dir, hclog.NewNullLogger())
			if err != nil {
				return err
			}
			sink, err := store.Create(raft.SnapshotVersionMax, index+1, 2, raft.Configuration{}, 1, encoder)
			if err != nil {
				return err
			}
			_, err = io.WriteString(sink, "state")
			return errors.Join(err, sink.Close())
		})
	}
}

func TestPowerLossKeepsSmallFiles(t *testing.T) {
	l := newPowerLab(t)
	l.check("create the directory", func() error { return createDataDir(l.dir) })
	for _, content := range []string{"first", "second"} {
		l.check("write", func() error {
			return durable.WriteFile(durable.Host{}, filepath.Join(l.dir, identityName), []byte(content))
		})
	}
}

func TestPowerLossKeepsRestoredNode(t *testing.T) {
	l := newPowerLab(t)
	l.check("restore", func() error {
		voters := []Server{{ID: "n1", Address: "host1:4781"}}
		_, err := Restore(l.dir, "n1", voters, state.New().View(), RestoreOptions{}, func(string) error { return nil })
		return err
	})
}
