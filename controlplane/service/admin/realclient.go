package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// describeRealClient answers EnsureClient for a host on a real network. It creates no network interface, because the
// interface's address could belong to another host, which would then gain the interface's security groups.
func (a *server) describeRealClient(
	ctx context.Context, v *state.View, req *adminv1.EnsureClientRequest,
) (*adminv1.EnsureClientResponse, error) {
	const reason = "With --addresses as-is, a program connects from the address of its own machine, so "
	caller := service.CallerOf(ctx)
	response := &adminv1.EnsureClientResponse{Index: v.Index(), RealNetwork: &adminv1.RealNetwork{EndpointPorts: map[string]uint32{}}}
	switch {
	case req.GetVpc() == lookup.OnPrem:
		return nil, apierr.BadRequest(reason + "onprem cannot be simulated: run the program directly on a machine outside the VPC")
	case !req.GetLambda() && (req.GetSubnet() != "" || len(req.GetSecurityGroups()) > 0):
		return nil, apierr.BadRequest(reason + "its subnet and security groups cannot be chosen: leave out --subnet and --security-group")
	case req.GetVpc() != lookup.Internet:
		vpc, err := a.scope(v, caller).VPC(req.GetVpc())
		if err != nil {
			instance, err := a.scope(v, caller).Client(req.GetVpc(), "", nil)
			if err != nil {
				return nil, err
			}
			vpc = instance.VPC
			response.InstanceId = instance.Instance
			response.Address = instance.Interface.GetPrivateIpAddress()
		}
		response.Vpc = vpc.GetKey().GetId()
	}
	a.withNetwork(ctx, v, response)
	places := a.cfg.Places.Places(v)
	ready := slices.DeleteFunc(slices.Clone(places), func(p *adminv1.Place) bool { return p.GetState() != "ready" })
	places = append(ready, places...)
	for _, p := range places {
		if p.GetKind() == "resolver" && p.GetVpcPort() != 0 {
			response.RealNetwork.Resolvers = appendNew(response.RealNetwork.Resolvers, netx.OnHost(p.GetAddress(), p.GetHost()))
		}
	}
	visible := response.GetMappings()
	response.Mappings = nil
	response.BalancerSockets = nil
	for _, m := range visible {
		addRealVPC(v, response, m.GetVpc(), places)
	}
	return response, nil
}

// addRealVPC adds all ranges, endpoints for APIs and load balancers of a VPC to a response.
func addRealVPC(v *state.View, response *adminv1.EnsureClientResponse, id string, places []*adminv1.Place) {
	facts := reach.VPCFacts(v, id)
	for _, cidr := range facts.GetCidrs() {
		response.Mappings = append(response.Mappings, &adminv1.AddressMapping{Vpc: id, Cidr: cidr})
	}
	for address, eni := range facts.GetInterfaces() {
		if reach.ServesAPIs(v, eni) {
			response.RealNetwork.EndpointPorts[address] = endpointPort(places, address, facts.GetSubnets()[eni.GetSubnet()].GetZone())
		}
	}
	for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
		if r.GetLoadBalancer().GetBalancer().GetVpcId() != id {
			continue
		}
		for _, s := range r.GetLoadBalancer().GetSockets() {
			if facts.GetInterfaces()[s.GetAddress()] != nil {
				socket := &statev1.BalancerSocket{Address: s.GetAddress(), Port: s.GetPort(), BindAddress: s.GetAddress()}
				response.BalancerSockets = append(response.BalancerSockets, socket)
			}
		}
	}
}

// endpointPort returns the port at which clients reach the first edge that serves an endpoint's address.
func endpointPort(places []*adminv1.Place, address, zone string) uint32 {
	const https = 443
	for _, p := range places {
		zones := strings.FieldsFunc(p.GetAz(), func(r rune) bool { return r == ',' })
		switch {
		case slices.Contains(p.GetForwardedAddresses(), address):
			return https
		case p.GetKind() == "edge" && p.GetVpcPort() != 0 && partition.Covers(zones, zone):
			return p.GetVpcPort()
		}
	}
	return https
}
