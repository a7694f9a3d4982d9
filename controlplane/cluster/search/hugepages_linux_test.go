package search

import (
	"runtime"
	"syscall"
)

// preferHugePages asks for huge pages for the part of the heap that will be used next.
func preferHugePages(size int) {
	// The search is only slower if the system declines.
	_ = syscall.Madvise(make([]byte, size), syscall.MADV_HUGEPAGE)
	runtime.GC()
}
