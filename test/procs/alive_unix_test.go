//go:build unix

package procs_test

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"testing"
)

// alive returns the process IDs in pids that still exist.
func alive(pids []int) []int {
	return slices.DeleteFunc(slices.Clone(pids), func(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
}

func ownerOf(t *testing.T, name string) int {
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}
