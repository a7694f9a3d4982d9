package function

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// workOf returns the work of a process since its start. It returns nil if the kernel does not tell, or if the process has
// a child.
func workOf(pid int) *Work {
	dir := "/proc/" + strconv.Itoa(pid)
	threads, _ := filepath.Glob(dir + "/task/*")
	var total Work
	for _, thread := range threads {
		if children, _ := os.ReadFile(thread + "/children"); len(children) > 0 {
			return nil
		}
		// A thread may have exited in the meantime.
		text, _ := os.ReadFile(thread + "/schedstat")
		var running, queued int64
		if _, err := fmt.Sscan(string(text), &running, &queued); err == nil {
			total.Running += time.Duration(running)
			total.Queued += time.Duration(queued)
		}
	}
	stat, _ := os.ReadFile(dir + "/stat")
	// These are the positions of cutime and cstime after the program's name, which may contain spaces (proc_pid_stat(5)).
	const childUser, childSystem = 13, 14
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if total.Running == 0 || len(fields) <= childSystem {
		return nil
	}
	for _, field := range fields[childUser : childSystem+1] {
		ticks, _ := strconv.ParseInt(string(field), 10, 64)
		total.childTicks += ticks
	}
	return &total
}

// isComputing reports whether a thread of a process is running, or is waiting for a CPU.
func isComputing(pid int) bool {
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/stat")
	return slices.ContainsFunc(threads, func(path string) bool {
		// A thread may have exited in the meantime. Its state follows its name, which is in parentheses.
		stat, _ := os.ReadFile(path)
		return bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" R"))
	})
}
