//go:build !linux

package integration

import "net"

// acknowledged is not available on this platform, so non-idempotent requests are never retried.
func acknowledged(net.Conn) (int64, bool) { return 0, false }
