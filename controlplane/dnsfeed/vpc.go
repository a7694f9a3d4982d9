package dnsfeed

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/checktarget"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/servicehost"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// change publishes a DNS change to the DNS servers. It withdraws the change if r is nil because the record
// was deleted, or if the change is marked as spent, which means that it no longer affects any answer.
func (b *Builder) change(k state.Key, r *statev1.Record) {
	name := changePrefix + k.ID
	c := r.GetDnsChange()
	if c.GetSpent() {
		c = nil
	}
	b.locate(k, c.GetRegion())
	if c == nil {
		b.SetResource(name, "", nil)
		return
	}
	b.SetResource(name, "", &dnsv1.Change{Change: c, Index: r.GetCreateIndex(), ModifyIndex: r.GetModifyIndex()})
}

// derive publishes the resources of the VPCs and the health checks that the changes affect.
func (b *Builder) derive(v *state.View, changes []state.Change) {
	b.UpdateDerived(v, changes, snapshot.Derivations{
		statev1.Type_TYPE_VPC: func(v *state.View, r *statev1.Record) {
			id := r.GetKey().GetId()
			b.SetResource(vpcPrefix+id, id, b.vpc(v, r))
		},
		statev1.Type_TYPE_HEALTH_CHECK: func(v *state.View, r *statev1.Record) {
			b.SetResource(snapshot.KindCheck+"/"+r.GetKey().GetId(), "", checktarget.Describe(v, r))
		},
	})
}

// hostedZones returns the private hosted zones that are associated with a VPC.
func hostedZones(v *state.View, vpc string) []*dnsv1.HostedZone {
	associations := func(r *statev1.Record) (all []*dnsv1.HostedZone) {
		z := r.GetHostedZone()
		for _, a := range z.GetVpcs() {
			if a.GetVpcId() == vpc {
				all = append(all, &dnsv1.HostedZone{Id: z.GetId(), Name: z.GetName(), From: a.GetFrom()})
			}
		}
		return all
	}
	var all []*dnsv1.HostedZone
	for _, r := range v.Where(statev1.Type_TYPE_HOSTED_ZONE, func(r *statev1.Record) bool { return associations(r) != nil }) {
		all = append(all, associations(r)...)
	}
	return all
}

func (b *Builder) vpc(v *state.View, r *statev1.Record) *dnsv1.Vpc {
	k := state.KeyOf(r.GetKey())
	id := r.GetKey().GetId()
	vpc := r.GetVpc()
	m := &dnsv1.Vpc{
		Id: id, Account: k.Account, Region: k.Region,
		Cidrs:              []string{vpc.GetVpc().GetCidrBlock()},
		EnableDnsSupport:   vpc.GetEnableDnsSupport(),
		EnableDnsHostnames: vpc.GetEnableDnsHostnames(),
	}
	for _, a := range vpc.GetVpc().GetCidrBlockAssociations() {
		if c := a.GetCidrBlock(); c != "" && !slices.Contains(m.Cidrs, c) {
			m.Cidrs = append(m.Cidrs, c)
		}
	}
	if !b.AsIs {
		m.LoopbackOctet = vpc.GetLoopbackOctet()
	}
	for s := range v.List(statev1.Type_TYPE_SUBNET, k.Account, k.Region, id+"/") {
		// Skip IPv6-only subnets, because clients have IPv4 addresses.
		if n := s.GetSubnet(); !n.GetIpv6Native() {
			m.Subnets = append(m.Subnets, &dnsv1.Subnet{Id: n.GetSubnetId(), Az: n.GetAvailabilityZone(), Cidr: n.GetCidrBlock()})
		}
	}
	isInVPC := func(r *statev1.Record) bool { return r.GetVpcEndpoint().GetEndpoint().GetVpcId() == id }
	for _, e := range v.Where(statev1.Type_TYPE_VPC_ENDPOINT, isInVPC) {
		if z := privateZone(v, state.KeyOf(e.GetKey()), vpc.GetPrivateZoneId()); z != nil {
			m.PrivateZones = append(m.PrivateZones, z)
		}
	}
	slices.SortFunc(m.PrivateZones, func(a, b *dnsv1.PrivateZone) int {
		return strings.Compare(a.GetVpcEndpointId(), b.GetVpcEndpointId())
	})
	m.HostedZones = hostedZones(v, id)
	m.Services = slices.Concat(endpointServices(v, id), balancerServices(v, id))
	slices.SortFunc(m.HostedZones, func(a, b *dnsv1.HostedZone) int { return strings.Compare(a.GetId(), b.GetId()) })
	m.ForwardRules = forwardRules(v, k)
	m.InboundAddresses = inbound(v, k)
	m.InboundOutages = inboundOutages(v, id)
	m.Outage = regionOutage(v, k.Region)
	return m
}

// privateZone returns the zone of a VPC endpoint with private DNS, or nil if it has none. A deleted
// endpoint loses its zone and its interfaces at once, even while its state is still "deleting".
func privateZone(v *state.View, k state.Key, zoneID string) *dnsv1.PrivateZone {
	e := v.Get(k).GetVpcEndpoint()
	if e.GetDeletedAt() != 0 || !e.GetEndpoint().GetPrivateDnsEnabled() ||
		!servicehost.ServesAPIs(e.GetEndpoint().GetServiceName()) {
		return nil
	}
	z := &dnsv1.PrivateZone{
		Id:            zoneID,
		Name:          partition.APIDomain(k.Region) + ".",
		Ttl:           zoneTTL,
		VpcEndpointId: k.ID,
		AvailableAt:   e.GetAvailableAt(),
	}
	for _, id := range e.GetEndpoint().GetNetworkInterfaceIds() {
		eni := v.Find(statev1.Type_TYPE_NETWORK_INTERFACE, k.Region, e.GetEndpoint().GetVpcId()+"/"+id).GetNetworkInterface()
		if a := eni.GetPrivateIpAddress(); a != "" {
			z.Addresses = append(z.Addresses, a)
		}
	}
	slices.Sort(z.Addresses)
	return z
}
