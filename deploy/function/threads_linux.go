package function

import (
	"bytes"
	"fmt"
	"iter"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// measuresCores reports whether the kernel counts how long threads wait for a core. Some sandboxes do not.
var measuresCores = sync.OnceValue(func() bool { return thread{os.Getpid(), os.Getpid()}.times().running > 0 })

// thread identifies a thread in /proc. A thread may exit at any time, so its methods return zero values for a missing file.
type thread struct{ pid, id int }

func (t thread) read(name string) []byte {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/%s", t.pid, t.id, name))
	return text
}

// statFields returns the fields of proc_pid_stat(5) after the program's name, which may contain spaces.
func statFields(stat []byte) [][]byte {
	return bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
}

func (t thread) isRunnable() bool {
	fields := statFields(t.read("stat"))
	return len(fields) > 0 && string(fields[0]) == "R"
}

func (t thread) times() (times threadTimes) {
	_, _ = fmt.Sscan(string(t.read("schedstat")), &times.running, &times.queued)
	return times
}

// threadsOf lists the threads of a process, followed by the threads of its descendants. A handler may start programs, and the
// command of a function may be a wrapper such as npm.
func threadsOf(pid int) iter.Seq[thread] {
	return func(yield func(thread) bool) {
		for pids := []int{pid}; len(pids) > 0; pids = pids[1:] {
			entries, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pids[0]))
			for _, entry := range entries {
				id, _ := strconv.Atoi(entry.Name())
				t := thread{pids[0], id}
				if !yield(t) {
					return
				}
				for field := range strings.FieldsSeq(string(t.read("children"))) {
					child, _ := strconv.Atoi(field)
					pids = append(pids, child)
				}
			}
		}
	}
}

// isRunnable reports whether a thread of a process or of its descendants is running, or is waiting for a core.
func isRunnable(pid int) bool {
	for t := range threadsOf(pid) {
		if t.isRunnable() {
			return true
		}
	}
	return false
}

func readCoreUse(pid int) coreUse {
	use := coreUse{at: time.Now(), threads: map[int]threadTimes{}}
	for t := range threadsOf(pid) {
		// Read the state first. A wait that ends between the two readings is then part of the times.
		use.isRunnable = use.isRunnable || t.isRunnable()
		use.threads[t.id] = t.times()
	}
	return use
}
