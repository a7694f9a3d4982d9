package dnsfeed

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// monitoredEdges describes the edges whose health the DNS servers follow.
func monitoredEdges(v *state.View) []*dnsv1.Edge {
	var edges []*dnsv1.Edge
	for _, p := range balancing.MonitoredEdges(v) {
		zones := strings.FieldsFunc(p.GetAz(), func(r rune) bool { return r == ',' })
		edges = append(edges, &dnsv1.Edge{Id: p.GetId(), Zones: zones, AdminAddress: p.GetAdminAddress()})
	}
	return edges
}

// endpointServices returns the VPC's endpoints that have interfaces.
func endpointServices(v *state.View, vpc string) []*dnsv1.Service {
	var services []*dnsv1.Service
	isInVPC := func(r *statev1.Record) bool { return r.GetVpcEndpoint().GetEndpoint().GetVpcId() == vpc }
	for _, r := range v.Where(statev1.Type_TYPE_VPC_ENDPOINT, isInVPC) {
		ids := r.GetVpcEndpoint().GetEndpoint().GetNetworkInterfaceIds()
		if len(ids) == 0 {
			continue
		}
		service := &dnsv1.Service{Id: r.GetKey().GetId()}
		for _, id := range ids {
			eni := v.Find(statev1.Type_TYPE_NETWORK_INTERFACE, r.GetKey().GetRegion(), vpc+"/"+id).GetNetworkInterface()
			described := &dnsv1.ServiceInterface{Id: id, Zone: eni.GetAvailabilityZone(), Address: eni.GetPrivateIpAddress()}
			service.Interfaces = append(service.Interfaces, described)
		}
		services = append(services, service)
	}
	return sortedByID(services)
}

// balancerServices returns the VPC's load balancers.
func balancerServices(v *state.View, vpc string) []*dnsv1.Service {
	var services []*dnsv1.Service
	for _, r := range reach.BalancersIn(v, vpc) {
		b := r.GetLoadBalancer()
		service := &dnsv1.Service{Id: b.GetBalancer().GetLoadBalancerArn(), Name: strings.ToLower(b.GetBalancer().GetDnsName()) + "."}
		for _, i := range b.GetInterfaces() {
			address := cmp.Or(i.GetPublicAddress(), i.GetAddress())
			service.Interfaces = append(service.Interfaces, &dnsv1.ServiceInterface{Id: i.GetId(), Zone: i.GetZone(), Address: address})
		}
		service.Application = b.GetBalancer().GetType() == balancing.Application
		service.Groups, service.CrossZoneGroups = targetGroups(v, r)
		services = append(services, service)
	}
	return sortedByID(services)
}

// targetGroups returns the target groups of a load balancer.
func targetGroups(v *state.View, balancer *statev1.Record) (zonal, crossZone []*dnsv1.ServiceGroup) {
	b := balancer.GetLoadBalancer()
	for _, arn := range balancing.Groups(b) {
		r := balancing.Beside(v, balancer, arn)
		attributes := balancing.GroupAttributes(r.GetTargetGroup())
		threshold := loadbalancer.DNSThreshold(attributes)
		group := &dnsv1.ServiceGroup{Arn: arn, ExtraHealthy: threshold.Extra, PercentHealthy: threshold.Percent}
		for _, m := range balancing.Members(v, b, r) {
			group.Targets = append(group.Targets, &dnsv1.ServiceTarget{Address: m.Address, Port: uint32(m.Target.GetPort()), Zone: m.Zone})
		}
		if loadbalancer.CrossesZones(balancing.BalancerAttributes(b), attributes) {
			crossZone = append(crossZone, group)
		} else {
			zonal = append(zonal, group)
		}
	}
	return zonal, crossZone
}

func sortedByID(services []*dnsv1.Service) []*dnsv1.Service {
	slices.SortFunc(services, func(a, b *dnsv1.Service) int { return strings.Compare(a.GetId(), b.GetId()) })
	return services
}
