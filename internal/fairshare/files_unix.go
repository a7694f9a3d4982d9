//go:build unix

package fairshare

import "syscall"

// SystemFileLimit returns how many files this process may open. Go has raised that limit as far as possible.
func SystemFileLimit() (files uint64, known bool) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return uint64(limit.Cur), err == nil // The limit is signed on FreeBSD.
}
