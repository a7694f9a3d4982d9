package netx

import (
	"net"
	"net/netip"
	"slices"
)

// OwnAddresses returns the addresses of this machine's network interfaces, or none if the system does not list them.
func OwnAddresses() (all []netip.Addr) {
	listed, _ := net.InterfaceAddrs()
	for _, a := range listed {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, p.Addr())
		}
	}
	return all
}

// IsOwn reports whether an address belongs to this machine.
func IsOwn(address netip.Addr) bool {
	return address.IsLoopback() || slices.Contains(OwnAddresses(), address)
}

// SourceFor returns the address from which this machine connects to a host, or the zero Addr if there is no route. It
// sends nothing to the host.
func SourceFor(host string) netip.Addr {
	conn, err := net.Dial("udp", net.JoinHostPort(host, "443"))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// IsWildcard reports whether a listener's HOST:PORT stands for all addresses of its machine.
func IsWildcard(listener string) bool {
	host, _, err := net.SplitHostPort(listener)
	address, _ := netip.ParseAddr(host)
	return err == nil && (host == "" || address.IsUnspecified())
}

// OnHost returns the address at which others reach a listener on a host. It changes only a wildcard address, and only
// if host is not empty.
func OnHost(listener, host string) string {
	if host == "" || !IsWildcard(listener) {
		return listener
	}
	_, port, _ := net.SplitHostPort(listener)
	return net.JoinHostPort(host, port)
}
