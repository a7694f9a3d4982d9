package netx

import "net/netip"

// On a single host, each VPC is assigned a number x (its octet), and the VPC's address a.b.c.d is bound as
// 127.x.c.d, which keeps the low 16 bits. Octet 0 means that addresses are not translated.
const (
	// OnPremOctet is the octet of the on-premises network behind Direct Connect.
	OnPremOctet = 255
)

var loopback4 = netip.PrefixFrom(netip.AddrFrom4([4]byte{127, 0, 0, 0}), 8)

// ToLoopback returns the address that represents addr on this host, for a VPC
// with the given octet. With octet 0, and for IPv6, it returns addr itself.
func ToLoopback(octet uint32, addr netip.Addr) netip.Addr {
	addr = addr.Unmap()
	if octet == 0 || octet > OnPremOctet || !addr.Is4() {
		return addr
	}
	b := addr.As4()
	return netip.AddrFrom4([4]byte{127, byte(octet), b[2], b[3]})
}

// FromLoopback reverses ToLoopback for a VPC with the given octet and ranges.
// It returns false if addr represents no address in the ranges.
func FromLoopback(octet uint32, ranges []netip.Prefix, addr netip.Addr) (netip.Addr, bool) {
	addr = addr.Unmap()
	if octet == 0 {
		for _, r := range ranges {
			if r.Contains(addr) {
				return addr, true
			}
		}
		return netip.Addr{}, false
	}
	if !addr.Is4() || octet > OnPremOctet {
		return netip.Addr{}, false
	}
	b := addr.As4()
	if !loopback4.Contains(addr) || uint32(b[1]) != octet {
		return netip.Addr{}, false
	}
	for _, r := range ranges {
		if !r.Addr().Is4() {
			continue
		}
		hi := r.Addr().As4()
		if vpc := netip.AddrFrom4([4]byte{hi[0], hi[1], b[2], b[3]}); r.Contains(vpc) {
			return vpc, true
		}
	}
	return netip.Addr{}, false
}

// IsSimulatedLoopback reports whether an address lies in the part of loopback that represents VPCs and on-premises
// clients, which is all but 127.0.0.0/16.
func IsSimulatedLoopback(addr netip.Addr) bool {
	return loopback4.Contains(addr) && addr.As4()[1] != 0
}
