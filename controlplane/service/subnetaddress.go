package service

import "net/netip"

// SubnetAddress says in which subnet, and with which IP address, to create a network interface. If Address
// is the zero Addr, any free address is used.
type SubnetAddress struct {
	Subnet  string
	Address netip.Addr
}
