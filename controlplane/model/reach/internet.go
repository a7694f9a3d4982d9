package reach

import (
	"net/netip"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
)

// anyPublicAddress stands for the addresses of public APIs and AWS's services. It is a reserved address
// that is neither an Elastic IP nor in one of AWS's prefix lists.
var anyPublicAddress = netip.MustParseAddr("192.88.99.1")

// ToInternet returns the hops from a program in a VPC to a public API. Only a deployed function needs a route to the
// internet (see WayOut), so a missing route is reported as ignored, even under --strict.
func ToInternet(v *state.View, from Interface) []Hop {
	way := Hop{Kind: KindRoute, Subject: from.table.GetRouteTableId(), Passes: true}
	if r, prefix := choose(v, from, anyPublicAddress); r != nil && r.GetState() == active {
		way.Detail = prefix.String() + " → " + Target(r)
	} else {
		way.Ignored = true
		way.Detail = "the table of " + from.subnet + " has no route to the internet, which stops the connection on AWS; Postern needs none"
	}
	rules := Hop{Kind: KindEgress, Subject: strings.Join(from.groups, ","), Passes: true, Detail: "allow TCP 443 to 0.0.0.0/0"}
	if !from.ReachesInternet(v) {
		rules.Detail = "no rule allows TCP 443 to 0.0.0.0/0"
		rules = Lenient(v, rules)
	}
	return []Hop{way, rules}
}

// FromOutside returns the hops that follow the route from a client outside all VPCs, such as one behind Direct Connect,
// to a port of an interface.
func FromOutside(v *state.View, source netip.Addr, to Interface, port int32) []Hop {
	acl := aclOf(NetworkACLs(v, to.vpc), to.subnet)
	if !passes(rules(acl, false, port, port), source) || !passes(rules(acl, true, firstClientPort, lastClientPort), source) {
		return []Hop{{Kind: KindACL, Subject: acl.GetNetworkAclId(), Detail: "does not allow the request from " + source.String() + ", or its answer"}}
	}
	allowed := Hop{Kind: KindACL, Passes: true, Detail: "allow the request and the answer"}
	return []Hop{allowed, ingress(v, Interface{address: source}, to, port)}
}
