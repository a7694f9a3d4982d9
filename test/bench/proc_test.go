package bench

import (
	"runtime"
	"testing"
	"time"

	"github.com/posternhq/postern/test/bench/usage"
	"github.com/posternhq/postern/test/optional"
)

// needsProc skips the benchmark on systems that lack Linux's process statistics.
func needsProc(b *testing.B) {
	b.Helper()
	if runtime.GOOS != "linux" {
		optional.Missing(b, "memory and processor time are read from /proc")
	}
}

// resident returns the resident memory of a process, in bytes.
func resident(b *testing.B, pid int) float64 {
	b.Helper()
	now, _ := usage.Resident(pid)
	if now == 0 {
		b.Fatalf("process %d has ended", pid)
	}
	return float64(now)
}

// processor returns the CPU time that a process has used.
func processor(b *testing.B, pid int) time.Duration {
	b.Helper()
	if now, _ := usage.Resident(pid); now == 0 {
		b.Fatalf("process %d has ended", pid)
	}
	return usage.Processor(pid)
}
