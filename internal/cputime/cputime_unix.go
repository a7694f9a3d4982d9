//go:build unix

package cputime

import (
	"syscall"
	"time"
)

// Used returns the CPU time of this process, or 0 if it is unknown.
func Used() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
