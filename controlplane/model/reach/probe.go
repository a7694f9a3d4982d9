package reach

import (
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// SourceInterfaces returns the network interfaces of the health check source in a record.
func SourceInterfaces(v *state.View, r *statev1.Record) []Interface {
	source := r.GetHealthCheckSource()
	like := &statev1.Key{Account: r.GetKey().GetAccount(), Region: source.GetRegion()}
	var all []Interface
	for _, id := range source.GetInterfaceIds() {
		if i, ok := interfaceByID(v, like, source.GetSource().GetHealthCheckSourceConfig().GetVpcId(), id); ok {
			all = append(all, i)
		}
	}
	return all
}

// ToAddress traces a connection from a network interface to an endpoint, a load balancer or a server. It returns false
// if no interface in the same VPC or in a connected VPC has the address.
func ToAddress(v *state.View, from Interface, address string, port int32) (Leg, bool) {
	to, found := findTarget(v, from, address)
	if !found {
		return Leg{}, false
	}
	leg := Leg{Hops: Path(v, from, to, port), Source: from.address, From: from.Bind(), To: to}
	return arrive(v, leg, port), true
}
