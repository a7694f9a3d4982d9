package durable

import (
	"errors"
	"strings"
	"testing"
)

// fakeDisk records its operations, and fails the operation failAt.
type fakeDisk struct {
	Files
	File
	failAt string
	steps  []string
}

func (d *fakeDisk) record(step string) error {
	d.steps = append(d.steps, step)
	if step == d.failAt {
		return errors.New("disk failure")
	}
	return nil
}

func (d *fakeDisk) Open(string, bool) (File, error)        { return d, d.record("open") }
func (d *fakeDisk) WriteAt(b []byte, _ int64) (int, error) { return len(b), d.record("write") }
func (d *fakeDisk) Sync() error                            { return d.record("sync") }
func (d *fakeDisk) Close() error                           { return d.record("close") }
func (d *fakeDisk) Rename(_, _ string) error               { return d.record("rename") }
func (d *fakeDisk) Remove(path string) error               { return d.record("remove " + path) }
func (d *fakeDisk) SyncFolder(string) error                { return d.record("syncdir") }

func TestWriteFileRenamesOnlyASyncedFile(t *testing.T) {
	for failAt, want := range map[string]string{
		"":        "open write sync close rename syncdir",
		"open":    "open",
		"write":   "open write sync close remove f.new",
		"sync":    "open write sync close remove f.new",
		"close":   "open write sync close remove f.new",
		"rename":  "open write sync close rename remove f.new",
		"syncdir": "open write sync close rename syncdir",
	} {
		disk := &fakeDisk{failAt: failAt}
		err := WriteFile(disk, "f", []byte("x"))
		if got := strings.Join(disk.steps, " "); got != want {
			t.Errorf("steps with a failure at %q: got %q, want %q", failAt, got, want)
		}
		if (err != nil) != (failAt != "") {
			t.Errorf("result with a failure at %q: got %v, want an error: %t", failAt, err, failAt != "")
		}
	}
}
