//go:build !linux

package netx

import (
	"net"
	"time"
)

const (
	// settleTime is how long a client that has found a door may take to reach it.
	settleTime = 20 * time.Millisecond
	// settleLimit bounds the wait for a program that accepts nothing.
	settleLimit = time.Second
)

// Refuse stops new connections at a listener's door, and returns once the pending connections have been
// accepted. It does nothing for other listeners, because only Linux can stop new TCP connections while
// keeping the queued ones.
func Refuse(l net.Listener) {
	l = unwrapped(l)
	if s, ok := l.(*streams); ok {
		s.refuse()
	}
}
