package admin

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// impactSearch finds the resources that outages affect. It only divides each resource into its parts, such as its
// interfaces. Package outage decides what affects a part, as it does for requests.
type impactSearch struct {
	view    *state.View
	outages outage.List
	// parts holds the outages of each part of a resource.
	parts map[string][]outage.List
}

func findImpacts(v *state.View) []*adminv1.Impact {
	s := impactSearch{view: v, outages: reach.Outages(v), parts: map[string][]outage.List{}}
	if len(s.outages) == 0 {
		return nil
	}
	s.addHosts()
	s.addLinks()
	s.addServices()
	var impacts []*adminv1.Impact
	for _, resource := range slices.Sorted(maps.Keys(s.parts)) {
		impact := &adminv1.Impact{Resource: resource, Down: true}
		for _, part := range s.parts[resource] {
			impact.Down = impact.Down && part.Total() != nil
			for _, o := range part {
				impact.Faults = appendNew(impact.Faults, o.GetFault())
			}
		}
		if len(impact.GetFaults()) > 0 {
			impacts = append(impacts, impact)
		}
	}
	return impacts
}

func (s impactSearch) add(resource string, part outage.List) {
	if resource != "" {
		s.parts[resource] = append(s.parts[resource], part)
	}
}

// addHosts adds the resources that consist of network interfaces.
func (s impactSearch) addHosts() {
	interfaces := map[string]outage.List{}
	for r := range s.view.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		eni := r.GetNetworkInterface()
		id := eni.GetNetworkInterfaceId()
		interfaces[id] = s.outages.AtInterface(r.GetKey().GetRegion(), eni.GetAvailabilityZone(), id)
		s.add(eni.GetAttachment().GetInstanceId(), interfaces[id])
	}
	for r := range s.view.All(statev1.Type_TYPE_VPC_ENDPOINT) {
		for _, id := range r.GetVpcEndpoint().GetEndpoint().GetNetworkInterfaceIds() {
			s.add(r.GetKey().GetId(), interfaces[id])
		}
	}
	for r := range s.view.All(statev1.Type_TYPE_VPC_LINK_V2) {
		for _, id := range r.GetVpcLinkV2().GetNetworkInterfaceIds() {
			s.add(r.GetKey().GetId(), interfaces[id])
		}
	}
	for r := range s.view.All(statev1.Type_TYPE_LOAD_BALANCER) {
		for _, i := range r.GetLoadBalancer().GetInterfaces() {
			s.add(r.GetLoadBalancer().GetBalancer().GetLoadBalancerArn(), interfaces[i.GetId()])
		}
	}
}

// addLinks adds peering connections and transit gateways.
func (s impactSearch) addLinks() {
	ofLink := func(r *statev1.Record, id string) outage.List {
		return slices.Concat(s.outages.InRegion(r.GetKey().GetRegion()), s.outages.OnLinks(id))
	}
	for r := range s.view.All(statev1.Type_TYPE_VPC_PEERING_CONNECTION) {
		s.add(r.GetKey().GetId(), ofLink(r, r.GetKey().GetId()))
	}
	for r := range s.view.All(statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT) {
		a := r.GetTransitGatewayAttachment()
		s.add(a.GetTransitGatewayId(), ofLink(r, a.GetTransitGatewayAttachmentId()))
	}
	for r := range s.view.All(statev1.Type_TYPE_TRANSIT_GATEWAY_PEERING) {
		gateway, attachment, _ := strings.Cut(r.GetKey().GetId(), "/")
		s.add(gateway, ofLink(r, attachment))
	}
}

// addServices adds functions and APIs, and the resources that only the loss of their region affects.
func (s impactSearch) addServices() {
	withStranded := slices.Concat(s.outages, reach.StrandedFunctions(s.view))
	for r := range s.view.All(statev1.Type_TYPE_FUNCTION) {
		arn := r.GetFunction().GetConfiguration().GetFunctionArn()
		s.add(arn, withStranded.OfFunction(arn))
	}
	for r := range s.view.All(statev1.Type_TYPE_REST_API) {
		id := r.GetKey().GetId()
		ofWhole := slices.Concat(s.outages.InRegion(r.GetKey().GetRegion()), s.outages.OfAPI(id, ""))
		s.add(id, ofWhole)
		// The outage of one stage, or of selected requests, leaves the API partly working.
		s.add(id, append(s.outages.Where(func(o *outagev1.Outage) bool { return outage.IsOfAPI(o, id) }), ofWhole...))
	}
	for _, t := range []statev1.Type{statev1.Type_TYPE_VPC, statev1.Type_TYPE_VPC_LINK} {
		for r := range s.view.All(t) {
			s.add(r.GetKey().GetId(), s.outages.InRegion(r.GetKey().GetRegion()))
		}
	}
}
