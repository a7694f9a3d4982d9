//go:build unix

package netx

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// IsBroken reports whether a connection has an error, such as a reset, that no read or write has returned yet. It neither
// blocks nor consumes the error. It returns false if the system cannot tell.
func IsBroken(conn net.Conn) bool { return pollNow(conn, 0)&unix.POLLERR != 0 }

// HasPeerLeft is like IsBroken, but also returns true if the peer has closed its side of the connection, even while received
// data is unread. It cannot see the close if the socket's buffer is full, because the peer's FIN has not arrived yet.
func HasPeerLeft(conn net.Conn) bool {
	return pollNow(conn, pollPeerClosed)&(pollPeerClosed|unix.POLLHUP|unix.POLLERR) != 0
}

// pollNow returns the events of the socket under a connection.
func pollNow(conn net.Conn, events int16) int16 {
	if outer, ok := conn.(wrapper); ok {
		return pollNow(outer.NetConn(), events)
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	polled := [1]unix.PollFd{{Events: events}}
	// If either call fails, no event is set.
	_ = raw.Control(func(fd uintptr) {
		polled[0].Fd = int32(fd)
		_, _ = unix.Poll(polled[:], 0)
	})
	return polled[0].Revents
}
