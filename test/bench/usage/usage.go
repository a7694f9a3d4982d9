// Package usage reads the CPU time and memory that processes use. Unlike rates and wall-clock times, CPU time hardly
// depends on other load on the machine.
//
// The package reads /proc, and reports 0 on systems without it. Callers decide whether they can do without a figure.
package usage

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// tick is the unit in which Linux counts processor time, on every architecture
// that Go supports.
const tick = 10 * time.Millisecond

// Processor returns the processor time that all threads of the processes have used.
func Processor(pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		// The program's name, in parentheses, can contain anything. User and system
		// time are the twelfth and thirteenth fields after it.
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) < 13 {
			continue
		}
		for _, field := range fields[11:13] {
			n, err := strconv.ParseInt(string(field), 10, 64)
			if err == nil {
				sum += time.Duration(n) * tick
			}
		}
	}
	return sum
}

// ForgetPeak resets the peak memory usage of the processes, if the system supports that.
func ForgetPeak(pids ...int) {
	for _, pid := range pids {
		// Ignore a failure. The peak then covers the whole run.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
	}
}

// Resident returns the current and peak resident memory of a process, in bytes.
func Resident(pid int) (now, peak int64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0
	}
	for line := range bytes.Lines(status) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		kB, err := strconv.ParseInt(string(bytes.TrimSuffix(bytes.TrimSpace(value), []byte(" kB"))), 10, 64)
		switch {
		case err != nil:
		case string(name) == "VmRSS":
			now = kB << 10
		case string(name) == "VmHWM":
			peak = kB << 10
		}
	}
	return now, peak
}
