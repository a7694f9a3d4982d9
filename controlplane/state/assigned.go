package state

import (
	"net/netip"
	"slices"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AssignedAddresses returns the sorted addresses that the cluster has assigned in all accounts: the
// addresses of network interfaces, the public addresses of instances, Elastic IP addresses, and
// the resolver of each VPC. They exist only in
// the simulation, so a real host with the same address is unrelated.
//
// The other addresses in a VPC's range are not included, because people give VPCs the ranges of their real
// networks. With --addresses=as-is all addresses are real, and the result is empty.
func AssignedAddresses(v *View) []string {
	if v.Settings().GetAddresses() == "as-is" {
		return nil
	}
	var all []string
	add := func(address string) {
		if a, err := netip.ParseAddr(address); err == nil {
			all = append(all, a.String())
		}
	}
	for r := range v.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		eni := r.GetNetworkInterface()
		add(eni.GetPrivateIpAddress())
		add(eni.GetAssociation().GetPublicIp())
		for _, a := range eni.GetPrivateIpAddresses() {
			add(a.GetPrivateIpAddress())
		}
		for _, a := range eni.GetIpv6Addresses() {
			add(a.GetIpv6Address())
		}
	}
	for r := range v.All(statev1.Type_TYPE_ADDRESS) {
		add(r.GetAddress().GetPublicIp())
	}
	for r := range v.All(statev1.Type_TYPE_INSTANCE) {
		add(r.GetInstance().GetInstance().GetPublicIpAddress())
	}
	for r := range v.All(statev1.Type_TYPE_VPC) {
		if cidr, err := netip.ParsePrefix(r.GetVpc().GetVpc().GetCidrBlock()); err == nil {
			add(cidr.Masked().Addr().Next().Next().String())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
