package logs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMergedEntriesDoNotDependOnTheOrderOfArrival(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var written, want []*entry
		for serial := range int64(40) {
			e := &entry{serial: serial, group: "g", stream: []string{"a", "b"}[r.IntN(2)], deleted: r.IntN(8) == 0}
			if e.deleted && r.IntN(3) == 0 {
				e.stream = ""
			}
			written = append(written, e)
			if e.deleted {
				want = slices.DeleteFunc(want, func(earlier *entry) bool { return e.stream == "" || earlier.stream == e.stream })
			} else {
				want = append(want, e)
			}
		}
		batches := slices.Collect(slices.Chunk(written, 1+r.IntN(5)))
		batches = append(batches, batches...)
		r.Shuffle(len(batches), func(i, j int) { batches[i], batches[j] = batches[j], batches[i] })
		var m memory
		for _, batch := range batches {
			m.merge(batch)
		}
		if got := m.find(func(*entry) bool { return true }); !slices.Equal(got, want) {
			t.Errorf("seed %d: got %d entries, want %d", seed, len(got), len(want))
		}
	}
}

// Writers repeat their calls at other leaders, which restart with torn files, and which fetch each other's entries.
func TestEachAcknowledgedEventIsStoredOnce(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		dir := t.TempDir()
		nodes := []*Replica{{File: filepath.Join(dir, "a")}, {File: filepath.Join(dir, "b")}}
		const calls = 20
		for attempt := range 2 * calls {
			call := fmt.Sprint(attempt / 2)
			i := r.IntN(len(nodes))
			err := nodes[i].add(t.Context(), time.Unix(int64(attempt), 0), &entry{origin: origin{call, 0}}, &entry{origin: origin{call, 1}})
			if r.IntN(4) == 0 {
				whole, _ := os.ReadFile(nodes[i].File)
				nodes[i] = &Replica{File: nodes[i].File}
				err = errors.Join(err, os.WriteFile(nodes[i].File, append(whole, "\x00\x00\x00\x09torn frame"[:r.IntN(14)]...), 0o600), nodes[i].Load())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		others, _ := nodes[1].events.all()
		restarted := &Replica{File: nodes[0].File}
		if err := errors.Join(nodes[0].keep(others), restarted.Load()); err != nil {
			t.Fatal(err)
		}
		stored, _ := restarted.events.all()
		origins := map[origin]bool{}
		for _, e := range stored {
			origins[e.origin] = true
		}
		if len(stored) != 2*calls || len(origins) != 2*calls {
			t.Errorf("seed %d: got %d entries of %d origins, want %d", seed, len(stored), len(origins), 2*calls)
		}
	}
}

func TestDamagedFileYieldsItsIntactFrames(t *testing.T) {
	frame := func(call string) string {
		encoded, _ := framesOf([]*entry{{serial: int64(len(call)), origin: origin{call, 0}}})
		return string(encoded)
	}
	for name, rest := range map[string]string{
		"zeros":           "\x00\x00\x00\x00\x00\x00\x00\x00\x00",
		"a flipped bit":   strings.Replace(frame("later"), "later", "lader", 1),
		"a missing end":   frame("later")[:frameHeader+1],
		"a longer remain": strings.Repeat("\xff", len(frame("new"))) + frame("later"),
	} {
		r := &Replica{File: filepath.Join(t.TempDir(), "events")}
		restarted := &Replica{File: r.File}
		err := errors.Join(os.WriteFile(r.File, []byte(frame("old")+rest), 0o600), r.Load())
		err = errors.Join(err, r.keep([]*entry{{serial: 1, origin: origin{"new", 0}}}), restarted.Load())
		if stored, _ := restarted.events.all(); len(stored) != 2 || err != nil {
			t.Errorf("after %s, got %d entries and %v, want the old and the new one", name, len(stored), err)
		}
	}
	if err := (&Replica{File: filepath.Join(t.TempDir(), "missing")}).Load(); err != nil {
		t.Errorf("a new node: %v", err)
	}
}
