package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// unservedResources returns the stages, execute-api endpoints and hosted zones for which no edge or no DNS server is
// registered. With real addresses, it also checks each address of an endpoint, and the port of its edges.
func unservedResources(v *state.View) (unserved []*adminv1.UnservedResources) {
	edges := lookup.CurrentPlaces(v, "edge")
	var endpoints []string
	var realAddresses []dnschange.ZonalAddress
	for r := range v.All(statev1.Type_TYPE_VPC_ENDPOINT) {
		e := r.GetVpcEndpoint()
		if !dnschange.ServesAPIs(e) {
			continue
		}
		name := "VPC endpoint " + e.GetEndpoint().GetVpcEndpointId()
		endpoints = append(endpoints, name)
		addresses := dnschange.AddressesOf(v, state.KeyOf(r.GetKey()), e)
		if problem := checkEndpointEdges(name, addresses, edges); problem != nil {
			if reach.HasRealAddresses(v) && slices.ContainsFunc(edges, mayBeBehindProxy) {
				problem.Note = true
				problem.Reason += ", and a load balancer in front of the edges cannot be checked"
				problem.Fix = "if there is no such load balancer, " + problem.GetFix()
			}
			unserved = append(unserved, problem)
		} else if reach.HasRealAddresses(v) {
			unserved = append(unserved, checkEachAddress(name, addresses, edges)...)
			realAddresses = append(realAddresses, addresses...)
		}
	}
	if problem := checkEdgePorts(realAddresses, edges); problem != nil {
		unserved = append(unserved, problem)
	}
	if note := checkResolverAddresses(lookup.CurrentPlaces(v, "resolver")); note != nil && len(realAddresses) > 0 {
		unserved = append(unserved, note)
	}
	if len(edges) == 0 {
		unserved = append(unserved, &adminv1.UnservedResources{
			Names:  resourceNames(v, statev1.Type_TYPE_STAGE, "stage"),
			Reason: "no edge is registered",
			Fix:    "start an edge, or repair its connection to the nodes",
		})
	}
	if len(lookup.CurrentPlaces(v, "authority")) == 0 {
		unserved = append(unserved, &adminv1.UnservedResources{
			Names:  append(endpoints, resourceNames(v, statev1.Type_TYPE_HOSTED_ZONE, "hosted zone")...),
			Reason: "no DNS server is registered",
			Fix:    "if clients resolve names through Postern, start a DNS server, or repair its connection to the nodes",
			Note:   true,
		})
	}
	return slices.DeleteFunc(unserved, func(u *adminv1.UnservedResources) bool { return len(u.GetNames()) == 0 })
}

// resourceNames returns the label and ID of every record of a type.
func resourceNames(v *state.View, t statev1.Type, label string) (names []string) {
	for r := range v.All(t) {
		names = append(names, label+" "+r.GetKey().GetId())
	}
	return names
}

// checkEndpointEdges returns nil if an edge serves any address of an endpoint, or if the endpoint has no address.
func checkEndpointEdges(
	name string, addresses []dnschange.ZonalAddress, edges []*statev1.Place,
) *adminv1.UnservedResources {
	if len(addresses) == 0 {
		return nil
	}
	var zones, ips []string
	for _, a := range addresses {
		for _, edge := range edges {
			if partition.Covers(lookup.ZonesOfEdge(edge), a.Zone) || slices.Contains(edge.GetForwardedAddresses(), a.Address) {
				return nil
			}
		}
		zones = appendNew(zones, a.Zone)
		ips = append(ips, a.Address)
	}
	return &adminv1.UnservedResources{
		Names:  []string{name},
		Reason: "no registered edge listens on its addresses",
		Fix: fmt.Sprintf("start or reconnect an edge with --az %s or with an --endpoint-listener for %s, "+
			"or delete the endpoint", strings.Join(zones, ","), strings.Join(ips, " or ")),
	}
}

// unservedBalancers returns the load balancers for which no edge is registered in any of their availability zones.
// With real addresses, one zone without an edge is enough.
func unservedBalancers(v *state.View) (unserved []*adminv1.UnservedBalancer) {
	var edgeZones [][]string
	for _, edge := range lookup.CurrentPlaces(v, "edge") {
		edgeZones = append(edgeZones, lookup.ZonesOfEdge(edge))
	}
	for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
		problem := checkBalancerZones(r.GetLoadBalancer(), edgeZones)
		if problem == nil && reach.HasRealAddresses(v) {
			problem = checkEachZone(r.GetLoadBalancer(), edgeZones)
		}
		if problem != nil {
			unserved = append(unserved, problem)
		}
	}
	return unserved
}

// checkBalancerZones returns nil if an edge serves a load balancer. edgeZones contains the --az list of each edge.
func checkBalancerZones(b *statev1.LoadBalancer, edgeZones [][]string) *adminv1.UnservedBalancer {
	var zones []string
	for _, i := range b.GetInterfaces() {
		if slices.ContainsFunc(edgeZones, func(list []string) bool { return partition.Covers(list, i.GetZone()) }) {
			return nil
		}
		zones = appendNew(zones, i.GetZone())
	}
	if len(zones) == 0 {
		return nil
	}
	cause := "no edge's --az includes " + strings.Join(zones, " or ")
	switch {
	case len(edgeZones) == 0:
		cause = "no edge is registered"
	case !slices.ContainsFunc(edgeZones, func(list []string) bool { return !slices.Equal(list, []string{"none"}) }):
		cause = "all edges run with --az none"
	}
	return &adminv1.UnservedBalancer{
		Arn:    b.GetBalancer().GetLoadBalancerArn(),
		Name:   b.GetBalancer().GetLoadBalancerName(),
		Reason: "no edge listens on its addresses, because " + cause,
		Fix: "start an edge with --az " + strings.Join(zones, ",") +
			" on a machine that has the load balancer's addresses, or delete the load balancer",
	}
}

func appendNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}
