//go:build !unix

package netx

import "net"

// IsBroken returns false, because this system cannot tell without reading.
func IsBroken(net.Conn) bool { return false }

// HasPeerLeft returns false, like IsBroken.
func HasPeerLeft(net.Conn) bool { return false }
