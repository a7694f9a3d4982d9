//go:build unix

package netx

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// IsBroken reports whether a connection has an error, such as a reset, that no read or write has returned yet. It neither
// blocks nor consumes the error. It returns false if the system cannot tell.
func IsBroken(conn net.Conn) bool {
	if outer, ok := conn.(wrapper); ok {
		return IsBroken(outer.NetConn())
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	var polled [1]unix.PollFd
	// If either call fails, no event is set.
	_ = raw.Control(func(fd uintptr) {
		polled[0].Fd = int32(fd)
		_, _ = unix.Poll(polled[:], 0)
	})
	return polled[0].Revents&unix.POLLERR != 0
}
