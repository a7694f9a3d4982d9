//go:build !linux

package function

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
)

// memoryUsage returns how many bytes a process uses, 0 where there is no ps.
func memoryUsage(pid int) int64 {
	text, _ := exec.CommandContext(context.Background(), "ps", "-o", "rss=", "-p", strconv.Itoa(pid)).Output()
	kB, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return kB << 10
}

// allocatedMemory returns 0, because the figures of this system say too little about a process on Lambda.
func allocatedMemory(int) int64 { return 0 }
