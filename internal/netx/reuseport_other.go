//go:build !unix || solaris || illumos || aix

package netx

// portsShared is false because sockets can't safely share a port on these systems. Windows's closest
// option, SO_REUSEADDR, would also let a socket take over the port of another program.
const portsShared = false

func setReusePort(uintptr) error { return nil }
