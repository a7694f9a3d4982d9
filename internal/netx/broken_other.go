//go:build !unix

package netx

import "net"

// IsBroken returns false, because this system cannot tell without reading.
func IsBroken(net.Conn) bool { return false }

// HasPeerLeft always returns false on this system, as IsBroken does.
func HasPeerLeft(net.Conn) bool { return false }
