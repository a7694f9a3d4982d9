//go:build unix && !linux

package netx

import "golang.org/x/sys/unix"

// macOS reports the end of the peer's data as a hangup, if that event is requested.
const pollPeerClosed = unix.POLLHUP
