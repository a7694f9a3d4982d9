package balancing

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The types of targets.
const (
	TargetIP       = "ip"
	TargetInstance = "instance"
	TargetALB      = "alb"
)

// Member is a network interface that receives the traffic of a registered target.
type Member struct {
	Target  *elbv2v1.TargetDescription
	Address string
	// Zone is empty for an address outside the load balancer's VPC that serves all zones.
	Zone string
}

// Resolve returns the members that a target of a group stands for: its own address, the primary interface of a running
// instance, or the interfaces of an application load balancer.
func Resolve(v *state.View, group *statev1.Record, target *elbv2v1.TargetDescription) []Member {
	switch group.GetTargetGroup().GetGroup().GetTargetType() {
	case TargetInstance:
		i := instanceOf(v, group, target)
		if i.GetState().GetName() != "running" {
			return nil
		}
		k := group.GetKey()
		for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), i.GetVpcId()+"/") {
			eni := r.GetNetworkInterface()
			if a := eni.GetAttachment(); a.GetInstanceId() == target.GetId() && a.GetDeviceIndex() == 0 {
				return []Member{{target, eni.GetPrivateIpAddress(), eni.GetAvailabilityZone()}}
			}
		}
		return nil
	case TargetALB:
		var all []Member
		for _, i := range Beside(v, group, target.GetId()).GetLoadBalancer().GetInterfaces() {
			all = append(all, Member{target, i.GetAddress(), i.GetZone()})
		}
		return all
	}
	if target.GetAvailabilityZone() == AllZones {
		return []Member{{Target: target, Address: target.GetId()}}
	}
	return []Member{{target, target.GetId(), target.GetAvailabilityZone()}}
}

func instanceOf(v *state.View, group *statev1.Record, target *elbv2v1.TargetDescription) *ec2v1.Instance {
	k := group.GetKey()
	key := state.Key{Type: statev1.Type_TYPE_INSTANCE, Account: k.GetAccount(), Region: k.GetRegion(), ID: target.GetId()}
	return v.Get(key).GetInstance().GetInstance()
}

// Members returns the members of a group to which a load balancer can send traffic.
func Members(v *state.View, b *statev1.LoadBalancer, group *statev1.Record) []Member {
	var all []Member
	for _, target := range group.GetTargetGroup().GetTargets() {
		all = append(all, inEnabledZones(b, Resolve(v, group, target))...)
	}
	return all
}

// DrainingMembers returns the members of a group's deregistered targets that keep their open connections.
func DrainingMembers(v *state.View, b *statev1.LoadBalancer, group *statev1.Record) []Member {
	var all []Member
	for _, d := range group.GetTargetGroup().GetDraining() {
		all = append(all, inEnabledZones(b, Resolve(v, group, d.GetTarget()))...)
	}
	return all
}

// inEnabledZones removes the members in availability zones where a load balancer has no subnet.
func inEnabledZones(b *statev1.LoadBalancer, members []Member) []Member {
	return slices.DeleteFunc(members, func(m Member) bool { return !slices.ContainsFunc(b.GetInterfaces(), m.isLocalTo) })
}

func (m Member) isLocalTo(i *statev1.BalancerInterface) bool {
	return m.Zone == "" || m.Zone == i.GetZone()
}

// PreservesClients reports whether the targets of a group see the addresses of clients instead of the load balancer's.
func PreservesClients(g *statev1.TargetGroup) bool {
	return GroupAttributes(g)[PreserveClientIP] == "true"
}

// EmptyZones returns the zones that AWS leaves out of a network load balancer's DNS name, because a target group without
// cross-zone load balancing has no target there. If that holds for all zones, the name keeps them all. group looks up
// a target group by its ARN.
func EmptyZones(v *state.View, b *statev1.LoadBalancer, group func(arn string) *statev1.Record) map[string]bool {
	if b.GetBalancer().GetType() != Network {
		return nil
	}
	empty := map[string]bool{}
	for _, arn := range Groups(b) {
		r := group(arn)
		members := Members(v, b, r)
		if len(members) == 0 || loadbalancer.CrossesZones(BalancerAttributes(b), GroupAttributes(r.GetTargetGroup())) {
			continue
		}
		for _, i := range b.GetInterfaces() {
			if !slices.ContainsFunc(members, func(m Member) bool { return m.isLocalTo(i) }) {
				empty[i.GetZone()] = true
			}
		}
	}
	if len(empty) == len(b.GetInterfaces()) {
		return nil
	}
	return empty
}

// ZonalNodes reports for each interface of a load balancer whether it is zonal (see loadbalancer.Node). An interface is
// zonal unless the DNS name lists it although its zone is empty, as after an instance has stopped.
func ZonalNodes(v *state.View, balancer *statev1.Record) []bool {
	empty := EmptyZones(v, balancer.GetLoadBalancer(), func(arn string) *statev1.Record { return Beside(v, balancer, arn) })
	var zonal []bool
	for _, i := range balancer.GetLoadBalancer().GetInterfaces() {
		zonal = append(zonal, i.GetWithdrawn() || !empty[i.GetZone()])
	}
	return zonal
}
