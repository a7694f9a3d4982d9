//go:build unix

package integration

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// watch returns a function that reports whether an idle connection is still quiet: neither data nor EOF has
// arrived. watch returns nil if that can't be determined.
func watch(c net.Conn) func() bool {
	s, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return nil
	}
	var first [1]byte
	open := true
	look := func(fd uintptr) bool {
		_, _, err := unix.Recvfrom(int(fd), first[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		open = errors.Is(err, unix.EAGAIN)
		return true
	}
	return func() bool { return raw.Read(look) == nil && open }
}
