package lookup

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// InterfacesOfTarget returns the IDs of the network interfaces of a load balancer's target. The name is the target's
// ID in its group, its address, the ID of its interface, or the ID or label of the instance that has the interface.
func InterfacesOfTarget(v *state.View, name string) ([]string, error) {
	ids, err := interfacesOfTargets(v, name, []string{name})
	if !IsNotFound(err) {
		return ids, err
	}
	id, ambiguous := AllLabels(v, label.Instance).ID(name)
	instance := v.Find(statev1.Type_TYPE_INSTANCE, "", id)
	if instance == nil {
		return nil, cmp.Or(ambiguous, err)
	}
	var interfaces []string
	for _, eni := range ec2.InstanceInterfaces(v, instance) {
		interfaces = append(interfaces, eni.GetNetworkInterfaceId())
	}
	return interfacesOfTargets(v, name, interfaces)
}

// interfacesOfTargets returns the interfaces of the targets whose ID, address or interface is among wanted. Errors
// refer to them by name.
func interfacesOfTargets(v *state.View, name string, wanted []string) ([]string, error) {
	vpcOf := map[string]string{}
	for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
		b := reach.BalancerOf(v, r)
		if b == nil || len(b.Nodes) == 0 {
			continue
		}
		for _, arn := range balancing.Groups(b.LoadBalancer) {
			for _, m := range balancing.Members(v, b.LoadBalancer, balancing.Beside(v, r, arn)) {
				to := b.Unfiltered(b.Nodes[0], m.Address, m.Target.GetPort()).To
				isWanted := func(w string) bool { return w == m.Target.GetId() || w == m.Address || w == to.ID() }
				if to.ID() != "" && slices.ContainsFunc(wanted, isWanted) {
					vpcOf[to.ID()] = to.VPC().GetId()
				}
			}
		}
	}
	ids := slices.Sorted(maps.Keys(vpcOf))
	switch vpcs := slices.Compact(slices.Sorted(maps.Values(vpcOf))); len(vpcs) {
	case 0:
		return nil, apierr.NotFound("no load balancer uses a simulated target with the id, the label or the address %q; "+
			"a registered target is unused if its load balancer has no subnet in its zone, as `aws elbv2 describe-target-health` shows", name)
	case 1:
		return ids, nil
	}
	return nil, apierr.BadRequest("targets in several VPCs have the address %s; name the interface instead: %s",
		name, strings.Join(ids, " or "))
}
