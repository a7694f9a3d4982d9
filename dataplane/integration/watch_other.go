//go:build !unix

package integration

import "net"

// watch is not available on this platform. The Transport is used instead, which reads idle connections
// continuously.
func watch(net.Conn) func() bool { return nil }
