package integration

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// acknowledged returns the number of bytes that the peer's system has acknowledged
// since the connection was opened (RFC 4898, tcpEStatsAppHCThruOctetsAcked); false if it
// is unknown.
func acknowledged(c net.Conn) (int64, bool) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, false
	}
	var info *unix.TCPInfo
	var failed error
	query := func(fd uintptr) {
		info, failed = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	}
	if err := raw.Control(query); err != nil || failed != nil {
		return 0, false
	}
	return int64(info.Bytes_acked), true
}
