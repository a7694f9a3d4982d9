package lookup

import (
	"net/netip"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// These constants describe clients that are outside any VPC.
const (
	Internet = "internet"
	OnPrem   = "onprem"
	// RoutesTag is the tag that lists, separated by commas, the VPCs to which an
	// on-premises client has a route.
	RoutesTag = "postern:routes"
)

// OnPremNetwork is the address range of the simulated on-premises network, which reaches VPCs as if through
// Direct Connect.
var OnPremNetwork = netip.MustParsePrefix("192.168.0.0/16")

// PublicHost is the address of public clients and of their resolver. Postern simulates the public internet
// with the part of the loopback network that no VPC uses.
const PublicHost = "127.0.0.1"

// FirstFree returns the lowest free address of a network, from .0.10 on.
func FirstFree(network netip.Prefix, taken map[string]bool) (netip.Addr, bool) {
	address := network.Addr()
	for range 10 {
		address = address.Next()
	}
	for ; network.Contains(address.Next()); address = address.Next() {
		if !taken[address.String()] {
			return address, true
		}
	}
	return netip.Addr{}, false
}

// RoutesOf returns the value of an on-premises client's RoutesTag.
func RoutesOf(eni *ec2v1.NetworkInterface) string {
	for _, t := range eni.GetTags() {
		if t.GetKey() == RoutesTag {
			return t.GetValue()
		}
	}
	return ""
}
