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
	polled := []unix.PollFd{{Events: unix.POLLIN}}
	open := true
	look := func(fd uintptr) bool {
		polled[0].Fd = int32(fd)
		// Poll allocates nothing, unlike Recvfrom with MSG_PEEK. A signal can interrupt it even without a timeout.
		n, err := unix.Poll(polled, 0)
		for errors.Is(err, unix.EINTR) {
			n, err = unix.Poll(polled, 0)
		}
		open = n == 0 && err == nil
		return true
	}
	return func() bool { return raw.Read(look) == nil && open }
}
