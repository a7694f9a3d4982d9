package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/cluster"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/poll"
)

// filled creates the directory of a stopped node, with two raft snapshots and entries after them. The last
// value of "a" is "last".
func filled(t *testing.T) string {
	t.Helper()
	l := newLab(t, func(c *cluster.Config) { c.SnapshotBytes = 64 << 10 })
	l.start("n1")
	l.ready()
	poll.Until(t, "two raft snapshots", func() bool {
		l.write("a", strings.Repeat("x", 10<<10))
		return len(snapshotsIn(t, l.folder("n1"))) == 2
	})
	l.write("a", "last")
	l.stop("n1")
	return l.folder("n1")
}

// snapshotsIn returns the directories of the raft snapshots, newest first.
func snapshotsIn(t *testing.T, dir string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "snapshots", "*[0-9]"))
	if err != nil {
		t.Fatal(err)
	}
	index := func(path string) (i int) {
		_, _ = fmt.Sscanf(filepath.Base(path), "%d-%d", new(int), &i)
		return i
	}
	slices.SortFunc(found, func(a, b string) int { return index(b) - index(a) })
	return found
}

func logFile(dir string) string { return filepath.Join(dir, "raft.db") }

func truncate(t *testing.T, path string, size int64) {
	t.Helper()
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
}

func flip(t *testing.T, path string, at int) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[at] ^= 0xff
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// edit replaces every occurrence of a string in a file. There must be at least one.
func edit(t *testing.T, path, old, by string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(data, []byte(old)) {
		t.Fatalf("%s does not contain %q: %v", path, old, err)
	}
	if err := os.WriteFile(path, bytes.ReplaceAll(data, []byte(old), []byte(by)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// Whichever file is damaged or missing, a node either starts with all its data or returns an error that
// names the file and says what to do.
func TestDamagedFolder(t *testing.T) {
	whole := filled(t)
	state := func(dir string, i int) string { return filepath.Join(snapshotsIn(t, dir)[i], "state.bin") }
	meta := func(dir string, i int) string { return filepath.Join(snapshotsIn(t, dir)[i], "meta.json") }
	tests := []struct {
		name   string
		damage func(dir string)
		// names is the string that the error must contain. It is empty if the node starts.
		names string
	}{
		{"nothing", func(string) {}, ""},
		{"newest snapshot changed", func(dir string) { flip(t, state(dir, 0), 100) }, ""},
		{"newest snapshot empty", func(dir string) { truncate(t, state(dir, 0), 0) }, ""},
		{"newest snapshot without state", func(dir string) { remove(t, state(dir, 0)) }, ""},
		{"newest snapshot without description", func(dir string) { truncate(t, meta(dir, 0), 5) }, ""},
		{"newest snapshot with another index", func(dir string) { edit(t, meta(dir, 0), `"Index":`, `"Index":1`) }, ""},
		{"newest snapshot with another term", func(dir string) { edit(t, meta(dir, 0), `"Term":`, `"Term":1`) }, ""},
		{"newest snapshot with other members", func(dir string) { edit(t, meta(dir, 0), `"ID":"n1"`, `"ID":"n3"`) }, ""},
		{"newest snapshot missing", func(dir string) { remove(t, snapshotsIn(t, dir)[0]) }, ""},
		{"older snapshot changed", func(dir string) { flip(t, state(dir, 1), 100) }, ""},
		{"interrupted snapshot", func(dir string) {
			if err := os.Rename(snapshotsIn(t, dir)[0], snapshotsIn(t, dir)[0]+".tmp"); err != nil {
				t.Fatal(err)
			}
		}, ""},
		{"both snapshots changed", func(dir string) { flip(t, state(dir, 0), 100); flip(t, state(dir, 1), 100) }, "snapshots"},
		{"both snapshots without description", func(dir string) { remove(t, meta(dir, 0)); remove(t, meta(dir, 1)) }, "snapshots"},
		{"no snapshots", func(dir string) { remove(t, filepath.Join(dir, "snapshots")) }, "raft.db"},
		{"log missing", func(dir string) { remove(t, logFile(dir)) }, "raft.db"},
		{"log empty", func(dir string) { truncate(t, logFile(dir), 0) }, "raft.db"},
		{"log and identity missing", func(dir string) {
			remove(t, logFile(dir))
			remove(t, filepath.Join(dir, "identity.json"))
		}, "raft.db"},
		{"log truncated", func(dir string) { truncate(t, logFile(dir), 100) }, "raft.db"},
		{"log of another kind", func(dir string) {
			if err := os.WriteFile(logFile(dir), make([]byte, 1<<20), 0o600); err != nil {
				t.Fatal(err)
			}
		}, "raft.db"},
		{"an entry changed", func(dir string) {
			path := logFile(dir)
			data, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, bytes.ReplaceAll(data, []byte("last"), []byte("lost")), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}, "has changed since it was written"},
		// An entry is a MessagePack map.
		{"the type of entries changed", func(dir string) { edit(t, logFile(dir), "\xa4Type\x00", "\xa4Type\x01") }, "has changed since it was written"},
		{"the term of entries changed", func(dir string) { edit(t, logFile(dir), "\xa4Term\x02", "\xa4Term\x03") }, "has changed since it was written"},
		{"the current term changed", func(dir string) { edit(t, logFile(dir), "CurrentTerm\x00", "CurrentTerm\x01") }, "CurrentTerm"},
		{"the vote changed", func(dir string) { edit(t, logFile(dir), "LastVoteCand1", "LastVoteCand3") }, "LastVoteCand"},
		{"the name of the vote changed", func(dir string) { edit(t, logFile(dir), "LastVoteTerm", "LastVoteTern") }, "LastVoteTern"},
		{"the name of the entries changed", func(dir string) { edit(t, logFile(dir), "logs", "logr") }, "raft.db"},
		{"identity missing", func(dir string) { remove(t, filepath.Join(dir, "identity.json")) }, ""},
		{"identity empty", func(dir string) { truncate(t, filepath.Join(dir, "identity.json"), 0) }, "identity.json"},
		{"identity of another node", func(dir string) {
			path := filepath.Join(dir, "identity.json")
			text, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, []byte(strings.Replace(string(text), "n1", "n7", 1)), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}, "n7"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l := newLab(t, nil)
			if err := os.CopyFS(l.folder("n1"), os.DirFS(whole)); err != nil {
				t.Fatal(err)
			}
			test.damage(l.folder("n1"))
			n, err := l.try("n1")
			if test.names == "" {
				if err != nil {
					t.Fatal(err)
				}
				poll.Until(t, "ready", func() bool { return n.Ready() == nil })
				if got := value(n.StaleView(), "a"); got != "last" {
					t.Errorf("it has lost data: %.20q", got)
				}
				// The replaced data is gone and does no harm at the next start.
				l.write("a", "later")
				l.stop("n1")
				if n, err = l.try("n1"); err != nil {
					t.Fatal(err)
				}
				poll.Until(t, "ready again", func() bool { return n.Ready() == nil })
				if got := value(n.StaleView(), "a"); got != "later" {
					t.Errorf("after another start it has %.20q", got)
				}
				return
			}
			if err == nil {
				t.Fatalf("it starts, with %.20q", value(n.StaleView(), "a"))
			}
			t.Log(err)
			for _, want := range []string{test.names, l.folder("n1")} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error does not have %q", want)
				}
			}
		})
	}
}

// A node that finds an entry from a newer version reports this and keeps its data.
func TestEntryOfNewerVersion(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1")
	l.ready()
	l.write("a", "1")
	l.stop("n1")
	store, err := cluster.OpenLog(l.folder("n1"))
	if err != nil {
		t.Fatal(err)
	}
	last, err := store.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	if err := store.GetLog(last, &entry); err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(&statev1.Entry{Txns: []*statev1.Txn{{Deletes: []*statev1.Key{{Type: 9999, Id: "x"}}}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.StoreLog(&raft.Log{Index: last + 1, Term: entry.Term, Data: data}), store.Close()); err != nil {
		t.Fatal(err)
	}
	n := l.add("n1")
	select {
	case err = <-n.ended:
	case <-time.After(20 * time.Second):
		t.Fatal("it goes on")
	}
	n.server.Stop()
	delete(l.nodes, "n1")
	if err == nil || !strings.Contains(err.Error(), "newer version") || !strings.Contains(err.Error(), fmt.Sprint("entry ", last+1)) {
		t.Errorf("it ends with %v", err)
	}
	if got := value(n.StaleView(), "a"); got != "1" {
		t.Errorf("its state has %q", got)
	}
}

// try starts a node, and returns when it has started or failed.
func (l *lab) try(id string) (*labNode, error) {
	l.t.Helper()
	ln := l.listen(id)
	n, err := l.open(id, ln, []cluster.Server{{ID: id, Address: l.raft[id]}})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	poll.Until(l.t, "the node starts or ends", func() bool {
		select {
		case err = <-n.ended:
			n.server.Stop()
			delete(l.nodes, id)
			return true
		default:
			return n.Term() > 0
		}
	})
	return n, err
}
