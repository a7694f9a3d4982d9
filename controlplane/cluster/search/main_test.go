package search

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/posternhq/postern/internal/file/durable"
)

func TestMain(m *testing.M) {
	// Raft allocates half a megabyte for each connection, and little of the heap is live. A heap of constant size needs
	// few collections, and does not return pages to the system only to fault them in again.
	heapBytes := (1 + runtime.GOMAXPROCS(0)) * 128 << 20
	preferHugePages(heapBytes)
	debug.SetMemoryLimit(int64(heapBytes))
	debug.SetGCPercent(-1)
	go holdStack(16 * runtime.GOMAXPROCS(0))
	durable.Sync = func(f *os.File) error { return recordSync(f.Name()) }
	// Stack traces need the labels of goroutines to show their seed.
	must(os.Setenv("GODEBUG", "tracebacklabels=1"))
	os.Exit(m.Run())
}

// holdStack blocks forever below a number of large stack frames. The runtime starts goroutines with a stack of the average
// size, and growing the stacks of short-lived goroutines would otherwise take a tenth of the time.
func holdStack(frames int) byte {
	var frame [64 << 10]byte
	if frames == 0 {
		select {}
	}
	frame[frames] = 1
	return frame[holdStack(frames-1)]
}
