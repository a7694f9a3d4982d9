package logs

import (
	"math/rand/v2"
	"slices"
	"testing"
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
