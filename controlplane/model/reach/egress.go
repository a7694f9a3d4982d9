package reach

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/vpc/topology"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Restricted returns the clients whose security groups do not allow TCP port 443 to every address. Egress rules can
// stop no other client. A new security group allows all outbound traffic, so the list is usually short. The interfaces
// of a Resolver endpoint are left out, because they only send DNS queries.
func Restricted(v *state.View) []Interface {
	var all []Interface
	n := Topology(v)
	for r := range v.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		eni := r.GetNetworkInterface()
		if kindOf(eni) == topology.Passive || isResolverInterface(eni) {
			continue
		}
		from := topology.End{Groups: groupIDs(eni)}
		from.Rules = groupRules(v, beside(state.KeyOf(r.GetKey()), statev1.Type_TYPE_VPC, eni.GetVpcId()), from.Groups)
		if n.Egress(from, topology.End{}, httpsPort).Passes {
			continue
		}
		if at, ok := At(v, r.GetKey(), eni); ok {
			all = append(all, at)
		}
	}
	return all
}

// Lenient turns a hop that stops a connection on AWS into the hop that this cluster has: in a lenient cluster, the
// connection passes.
func Lenient(v *state.View, hop Hop) Hop {
	hop.Passes = false
	return Topology(v).Lenient(hop)
}

// OnlyEgressStops reports whether a connection would pass if the client's egress rules allowed it.
func OnlyEgressStops(v *state.View, from, to Interface, port int32) bool {
	n, source, destination := Topology(v), from.End(v), to.End(v)
	return !n.Egress(source, destination, port).Passes && n.Ingress(source, destination, port).Passes &&
		!stops(n.Route(source, destination))
}

// ClosedGroups returns the security groups of an interface if they stop all its connections, because none has an egress
// rule. CDK leaves a VPC's default group in that state.
func ClosedGroups(v *state.View, at Interface) []string {
	for _, group := range at.End(v).Rules {
		if slices.ContainsFunc(group.GetRules(), (*ec2v1.SecurityGroupRule).GetIsEgress) {
			return nil
		}
	}
	return at.groups
}
