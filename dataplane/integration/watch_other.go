//go:build !unix

package integration

import "net"

// watch returns nil, because this platform has no way to check an idle connection without reading it.
// Callers then use net/http's Transport, which reads idle connections continuously.
func watch(net.Conn) func() bool { return nil }
