package search

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/bbolt"

	"github.com/posternhq/postern/test/powerloss"
)

// The search sees Postern's own syncs through durable.Sync. bbolt and raft call the system directly, and intercepting
// system calls is too slow here, so the search applies what those libraries promise: bbolt syncs each commit unless NoSync
// is set, and raft syncs a snapshot when it completes it. The TestPowerLoss tests of package cluster intercept the calls.

const (
	logFile    = "raft.db"
	logEndFile = "raft.db.end"
)

// followed maps the data directories of all current runs to their *powerloss.Disk.
var followed sync.Map

// follow starts to record the syncs in a data directory, unless they are already recorded.
func follow(dir string) {
	if _, found := followed.Load(dir); found || !powerloss.Supported {
		return
	}
	must(os.MkdirAll(dir, 0o700))
	synced, err := powerloss.Open(dir)
	must(err)
	followed.Store(dir, synced)
}

func unfollow(dir string) {
	if synced, found := followed.LoadAndDelete(dir); found {
		must(synced.(*powerloss.Disk).Close())
	}
}

// recordSync records that a file or directory has reached the disk.
func recordSync(path string) error {
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if synced, found := followed.Load(dir); found {
			return synced.(*powerloss.Disk).Sync(path)
		}
	}
	return nil
}

// syncsCommits reports whether a log wraps a bbolt database that syncs. raft-boltdb does not export its database.
func syncsCommits(log reflect.Value) bool {
	switch log.Kind() {
	case reflect.Pointer, reflect.Interface:
		return syncsCommits(log.Elem())
	case reflect.Struct:
		if log.Type() == reflect.TypeFor[bbolt.DB]() {
			return !log.FieldByName("NoSync").Bool()
		}
		for i := range log.NumField() {
			if syncsCommits(log.Field(i)) {
				return true
			}
		}
	}
	return false
}

// moveToSurvivingFiles gives a crashed machine a new directory with what the crash has left. All goroutines must be blocked.
func (w *world) moveToSurvivingFiles(m *machine, powerFailure bool) {
	abandoned := m.dir
	defer unfollow(abandoned)
	m.dir = w.newDirectory()
	if !powerFailure || !powerloss.Supported {
		must(os.CopyFS(m.dir, os.DirFS(abandoned)))
		return
	}
	if syncsCommits(reflect.ValueOf(m.process.disk.LogStore)) {
		// No commit is in progress, so one sync now has the effect of all earlier ones.
		must(recordSync(filepath.Join(abandoned, logFile)))
	}
	synced, _ := followed.Load(abandoned)
	must(synced.(*powerloss.Disk).CopySynced(m.dir))
	w.checkFilesSurvived(m, abandoned)
}

// checkFilesSurvived checks that a power failure has not changed a complete snapshot or a small file. The node relies on
// such a file as soon as it is written, which takes no virtual time. The log is checked when it is opened.
func (w *world) checkFilesSurvived(m *machine, abandoned string) {
	must(fs.WalkDir(os.DirFS(abandoned), ".", func(name string, entry fs.DirEntry, err error) error {
		exempt := slices.Contains([]string{logFile, logEndFile, "log.lock"}, name) || strings.Contains(name, ".tmp/")
		if err != nil || entry.IsDir() || exempt {
			return err
		}
		before, err := os.ReadFile(filepath.Join(abandoned, name))
		if after, _ := os.ReadFile(filepath.Join(m.dir, name)); !bytes.Equal(before, after) {
			w.fail(durableStorage, "%v has lost the last write of %s in a power failure", m, name)
		}
		return err
	}))
}

// must ends the search if its own files fail.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
