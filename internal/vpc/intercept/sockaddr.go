package intercept

import (
	"bytes"
	"encoding/binary"
	"net/netip"
)

// maxSockaddr is the size of the kernel's struct sockaddr_storage.
const maxSockaddr = 128

// The address families that matter here, with their numbers on Linux.
const (
	familyUnix = 1
	familyIPv4 = 2
	familyIPv6 = 10
)

// sockaddr is the address in a connect call. Only one of its fields is set; none is for
// an address of another family.
type sockaddr struct {
	ip netip.AddrPort
	// path is the path of a Unix socket.
	path string
}

// parseSockaddr reads the bytes that a program passes to connect.
func parseSockaddr(b []byte) sockaddr {
	if len(b) < 2 {
		return sockaddr{}
	}
	family, rest := binary.NativeEndian.Uint16(b), b[2:]
	switch {
	case family == familyUnix:
		path, _, _ := bytes.Cut(rest, []byte{0})
		return sockaddr{path: string(path)}
	case family == familyIPv4 && len(rest) >= 6:
		return sockaddr{ip: netip.AddrPortFrom(netip.AddrFrom4([4]byte(rest[2:6])), binary.BigEndian.Uint16(rest))}
	case family == familyIPv6 && len(rest) >= 22:
		// An IPv6 sockaddr continues with the port, the flow label and the address, 22 bytes in all.
		return sockaddr{ip: netip.AddrPortFrom(netip.AddrFrom16([16]byte(rest[6:22])), binary.BigEndian.Uint16(rest))}
	}
	return sockaddr{}
}

// replaceIP changes the address and port in a sockaddr in place, and reports whether its
// family can express them.
func replaceIP(b []byte, to netip.AddrPort) bool {
	if !parseSockaddr(b).ip.IsValid() {
		return false
	}
	rest := b[2:]
	if binary.NativeEndian.Uint16(b) == familyIPv6 {
		address := to.Addr().As16()
		copy(rest[6:], address[:])
	} else if !to.Addr().Unmap().Is4() {
		return false
	} else {
		address := to.Addr().Unmap().As4()
		copy(rest[2:], address[:])
	}
	binary.BigEndian.PutUint16(rest, to.Port())
	return true
}
