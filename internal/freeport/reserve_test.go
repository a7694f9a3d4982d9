package freeport

import "testing"

// newProcess returns reservations that share nothing with others but the network, like those of another process.
func newProcess(t *testing.T) *reservations {
	r := &reservations{}
	t.Cleanup(func() {
		for _, held := range r.ranges {
			_ = held.marker.Close()
		}
	})
	return r
}

func TestProcessesNeverGetTheSamePort(t *testing.T) {
	seen := map[int]bool{}
	for range 20 {
		process := newProcess(t)
		for i := range 30 {
			size := 1 + i%4
			first, err := process.take(size)
			if err != nil {
				t.Fatal(err)
			}
			for port := first; port < first+size; port++ {
				if seen[port] {
					t.Fatalf("port %d was returned twice", port)
				}
				seen[port] = true
			}
		}
	}
}

func TestLongLivedProcessReusesItsPorts(t *testing.T) {
	process := newProcess(t)
	seen := map[int]bool{}
	for range lastPort - firstPort {
		port, err := process.take(1)
		if err != nil {
			t.Fatal(err)
		}
		seen[port] = true
	}
	if want := maxRanges * (rangeSize - 1); len(seen) != want {
		t.Errorf("the process used %d ports, want %d", len(seen), want)
	}
}
