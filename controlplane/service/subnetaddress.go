package service

import "net/netip"

// SubnetAddress requests an interface in a subnet. If Address is the zero Addr, any free address is used.
type SubnetAddress struct {
	Subnet  string
	Address netip.Addr
}
