package reach

import (
	"net/netip"

	"github.com/posternhq/postern/controlplane/state"
)

// Outbound checks the network ACL and the egress rules of an interface for a connection to a public address.
func Outbound(v *state.View, from Interface, to netip.Addr, port int32) []Hop {
	acl := aclOf(NetworkACLs(v, from.vpc), from.subnet)
	if !passes(rules(acl, true, port, port), to) || !passes(rules(acl, false, firstClientPort, lastClientPort), to) {
		return []Hop{{Kind: KindACL, Subject: acl.GetNetworkAclId(), Detail: "does not allow the request to " + to.String() + ", or its answer"}}
	}
	allowed := Hop{Kind: KindACL, Passes: true, Detail: "allow the request and the answer"}
	return []Hop{allowed, egress(v, from, Interface{address: to}, port)}
}
