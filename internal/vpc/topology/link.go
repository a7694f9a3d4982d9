package topology

import "net/netip"

// IsVPCLink reports whether the client that a load balancer's node sees at an address is a VPC link. A link of version 1
// arrives through PrivateLink, and so has the node's own address.
func IsVPCLink(node End, client netip.Addr) bool {
	from, _ := Interface(node.VPC, client)
	return client == node.Address || from.Kind == VPCLink
}
