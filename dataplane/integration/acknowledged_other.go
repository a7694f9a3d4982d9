//go:build !linux

package integration

import "net"

// acknowledged always reports that the number of bytes acknowledged by the peer is unknown, because only
// Linux provides it. Non-idempotent requests are therefore never retried on this platform.
func acknowledged(net.Conn) (int64, bool) { return 0, false }
