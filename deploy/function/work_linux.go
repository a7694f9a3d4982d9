package function

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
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
