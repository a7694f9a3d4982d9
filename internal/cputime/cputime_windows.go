package cputime

import (
	"syscall"
	"time"
)

// Used returns the CPU time of this process, or 0 if it is unknown.
func Used() time.Duration {
	var created, exited, kernel, user syscall.Filetime
	self, err := syscall.GetCurrentProcess()
	if err == nil {
		err = syscall.GetProcessTimes(self, &created, &exited, &kernel, &user)
	}
	if err != nil {
		return 0
	}
	// These are durations in steps of 100 ns, and not dates as Filetime.Nanoseconds expects.
	steps := func(t syscall.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(100 * (steps(kernel) + steps(user)))
}
