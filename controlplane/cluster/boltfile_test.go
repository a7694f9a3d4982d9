package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// No damage to a page crashes the process: either the file is refused, or all
// entries can be read, or reading one returns an error.
func TestDamagedPages(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes and opens 60 damaged copies of a log")
	}
	dir := t.TempDir()
	store, err := openBolt(filepath.Join(dir, logName), nil)
	if err != nil {
		t.Fatal(err)
	}
	const entries = 400
	for i := uint64(1); i <= entries; {
		var logs []*raft.Log
		for ; len(logs) < 40; i++ {
			// Some entries need more than one page.
			data := make([]byte, 50+i%10*1000)
			logs = append(logs, &raft.Log{Index: i, Term: 1, Data: data, Extensions: dataChecksum(data)})
		}
		if err := store.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(store.SetUint64([]byte(keyCurrentTerm), 1), store.Close()); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(filepath.Join(dir, logName))
	if err != nil {
		t.Fatal(err)
	}
	if err := verifyBoltFile(filepath.Join(dir, logName)); err != nil {
		t.Fatalf("an intact file: %v", err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	damages := map[string]func(page []byte){
		"zeros": func(page []byte) { clear(page) },
		"noise": func(page []byte) {
			for i := range page {
				page[i] = byte(random.Uint32())
			}
		},
		"a changed header": func(page []byte) { page[random.IntN(16)] ^= 1 << random.IntN(8) },
		"a changed table":  func(page []byte) { page[16+random.IntN(100)] ^= 1 << random.IntN(8) },
	}
	refused, unreadable := 0, 0
	pageSize := os.Getpagesize()
	for name, damage := range damages {
		for at := 0; at < len(whole); at += pageSize * (1 + len(whole)/pageSize/15) {
			// Use a separate temporary directory each time, because bbolt maps the file.
			dir, err := os.MkdirTemp(t.TempDir(), "")
			if err != nil {
				t.Fatal(err)
			}
			data := append([]byte(nil), whole...)
			damage(data[at : at+pageSize])
			if err := os.WriteFile(filepath.Join(dir, logName), data, 0o600); err != nil {
				t.Fatal(err)
			}
			bad, err := readAll(dir, entries)
			switch {
			case err != nil && !errors.Is(err, ErrDamaged):
				t.Errorf("%s at %d: %v", name, at, err)
			case err != nil:
				refused++
			case bad > 0:
				unreadable++
			}
		}
	}
	t.Logf("%d files refused, %d with unreadable entries", refused, unreadable)
	if refused == 0 || unreadable == 0 {
		t.Error("the damages do not reach everything")
	}
}

func readAll(dir string, entries uint64) (bad int, err error) {
	store, err := openBolt(filepath.Join(dir, logName), nil)
	if err != nil {
		return 0, err
	}
	log := newBoundedLog(store)
	for i := uint64(1); i <= entries; i++ {
		var entry raft.Log
		if err := log.GetLog(i, &entry); err != nil {
			bad++
		} else if entry.Index != i || len(entry.Data) != int(50+i%10*1000) {
			return 0, fmt.Errorf("entry %d has %d bytes", i, len(entry.Data))
		}
	}
	return bad, store.Close()
}
