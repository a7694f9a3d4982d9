package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/controlplane/console/layout"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// mapCalls is the number of calls that the map's pages make at the same time.
const mapCalls = 8

// gather runs calls concurrently. A call that is denied only leaves its part of the page out.
func (v *visit) gather(calls ...func() error) error {
	errs := make([]error, len(calls))
	var group errgroup.Group
	group.SetLimit(mapCalls)
	for i, call := range calls {
		group.Go(func() error {
			errs[i] = call()
			return nil
		})
	}
	// The goroutines report their errors in errs.
	_ = group.Wait()
	for _, err := range errs {
		if err = v.without(err); err != nil {
			return err
		}
	}
	return nil
}

// inventory contains the responses from which the map is drawn.
type inventory struct {
	vpcs        *ec2v1.DescribeVpcsResponse
	peerings    *ec2v1.DescribeVpcPeeringConnectionsResponse
	gateways    *ec2v1.DescribeTransitGatewaysResponse
	attachments *ec2v1.DescribeTransitGatewayAttachmentsResponse
	instances   *ec2v1.DescribeInstancesResponse
	interfaces  *ec2v1.DescribeNetworkInterfacesResponse
	endpoints   []*ec2v1.VpcEndpoint
	balancers   []*elbv2v1.LoadBalancer
	groups      []*elbv2v1.TargetGroup
	functions   []*lambdav1.FunctionConfiguration
	links       []*apigatewayv1.VpcLink
	linksV2     []*apigatewayv2v1.VpcLink
	apis        []*apigatewayv1.RestApi
}

// storing returns a function that makes a call and stores the result.
func storing[T any](result *T, call func() (T, error)) func() error {
	return func() (err error) {
		*result, err = call()
		return err
	}
}

// listing returns a function that reads all pages of a list and stores the items.
func listing[T any](items *[]T, ask func(position *string) ([]T, string, error)) func() error {
	return storing(items, func() ([]T, error) { return pages(ask) })
}

// readInventory lists every kind of object on the map.
func (v *visit) readInventory() (*inventory, error) {
	in := &inventory{}
	elb := elbv2v1.NewLoadBalancingClient(v)
	return in, v.gather(
		storing(&in.apis, v.allAPIs),
		storing(&in.endpoints, v.endpoints),
		storing(&in.vpcs, func() (*ec2v1.DescribeVpcsResponse, error) {
			return v.ec2.DescribeVpcs(v.ctx, &ec2v1.DescribeVpcsRequest{})
		}),
		storing(&in.peerings, func() (*ec2v1.DescribeVpcPeeringConnectionsResponse, error) {
			return v.ec2.DescribeVpcPeeringConnections(v.ctx, &ec2v1.DescribeVpcPeeringConnectionsRequest{})
		}),
		storing(&in.gateways, func() (*ec2v1.DescribeTransitGatewaysResponse, error) {
			return v.ec2.DescribeTransitGateways(v.ctx, &ec2v1.DescribeTransitGatewaysRequest{})
		}),
		storing(&in.attachments, func() (*ec2v1.DescribeTransitGatewayAttachmentsResponse, error) {
			return v.ec2.DescribeTransitGatewayAttachments(v.ctx, &ec2v1.DescribeTransitGatewayAttachmentsRequest{})
		}),
		storing(&in.instances, func() (*ec2v1.DescribeInstancesResponse, error) {
			return v.ec2.DescribeInstances(v.ctx, &ec2v1.DescribeInstancesRequest{})
		}),
		storing(&in.interfaces, func() (*ec2v1.DescribeNetworkInterfacesResponse, error) {
			return v.ec2.DescribeNetworkInterfaces(v.ctx, &ec2v1.DescribeNetworkInterfacesRequest{})
		}),
		listing(&in.balancers, func(position *string) ([]*elbv2v1.LoadBalancer, string, error) {
			r, err := elb.DescribeLoadBalancers(v.ctx, &elbv2v1.DescribeLoadBalancersRequest{Marker: position})
			return r.GetLoadBalancers(), r.GetNextMarker(), err
		}),
		listing(&in.groups, func(position *string) ([]*elbv2v1.TargetGroup, string, error) {
			r, err := elb.DescribeTargetGroups(v.ctx, &elbv2v1.DescribeTargetGroupsRequest{Marker: position})
			return r.GetTargetGroups(), r.GetNextMarker(), err
		}),
		storing(&in.functions, v.deployedFunctions),
		storing(&in.links, v.vpcLinksV1),
		storing(&in.linksV2, v.vpcLinksV2),
	)
}

// isGone reports whether an EC2 state means that the object will never carry traffic again.
func isGone(state string) bool {
	return slices.Contains([]string{"deleted", "rejected", "failed", "expired", "terminated"}, strings.ToLower(state))
}

// graph returns the objects of the inventory, and the connections that need no further calls.
func (in *inventory) graph() *mapGraph {
	g := newMapGraph()
	for _, vpc := range in.vpcs.GetVpcs() {
		name := vpcName(vpc)
		g.add(mapObject{ID: vpc.GetVpcId(), Kind: mapVPC, Name: name, Note: "VPC " + vpc.GetCidrBlock()})
	}
	in.addConnections(g)
	in.addMembers(g)
	in.addAPIs(g)
	in.addAddresses(g)
	return g
}

// addConnections adds peering connections and transit gateways, and stubs for the ends that the user cannot read.
func (in *inventory) addConnections(g *mapGraph) {
	for _, p := range in.peerings.GetVpcPeeringConnections() {
		state := p.GetStatus().GetCode()
		if isGone(state) {
			continue
		}
		o := g.add(mapObject{ID: p.GetVpcPeeringConnectionId(), Kind: mapPeering, Name: nameTag(p.GetTags())})
		if state != "active" {
			o.Note = state
		}
		for _, end := range []*ec2v1.VpcPeeringConnectionVpcInfo{p.GetRequesterVpcInfo(), p.GetAccepterVpcInfo()} {
			g.add(mapObject{ID: end.GetVpcId(), Kind: mapVPC, Note: "Account " + end.GetOwnerId(), Stub: true})
			g.link(end.GetVpcId(), o.ID)
		}
	}
	for _, t := range in.gateways.GetTransitGateways() {
		if !isGone(t.GetState()) {
			g.add(mapObject{ID: t.GetTransitGatewayId(), Kind: mapGateway, Name: nameTag(t.GetTags())})
		}
	}
	for _, a := range in.attachments.GetTransitGatewayAttachments() {
		if isGone(a.GetState()) {
			continue
		}
		kind := mapVPC
		if a.GetResourceType() == "peering" {
			kind = mapGateway
		}
		g.add(mapObject{ID: a.GetTransitGatewayId(), Kind: mapGateway, Note: "Account " + a.GetTransitGatewayOwnerId(), Stub: true})
		g.add(mapObject{ID: a.GetResourceId(), Kind: kind, Note: "Account " + a.GetResourceOwnerId(), Stub: true})
		// Two peered gateways of one account and region each list the peering.
		if !g.linked[layout.Link{From: a.GetTransitGatewayId(), To: a.GetResourceId()}] {
			g.link(a.GetResourceId(), a.GetTransitGatewayId())
		}
	}
}

// addMembers adds the objects that VPCs contain.
func (in *inventory) addMembers(g *mapGraph) {
	for _, r := range in.instances.GetReservations() {
		for _, i := range r.GetInstances() {
			if !isGone(i.GetState().GetName()) {
				g.add(mapObject{ID: i.GetInstanceId(), Kind: mapInstance, Name: nameTag(i.GetTags()), Parent: i.GetVpcId()})
			}
		}
	}
	for _, f := range in.functions {
		g.add(mapObject{
			ID:     f.GetFunctionArn(),
			Kind:   mapFunction,
			Name:   f.GetFunctionName(),
			Page:   functionRef(f.GetFunctionName()).URL,
			Parent: cmp.Or(f.GetVpcConfig().GetVpcId(), internetID),
		})
	}
	for _, b := range in.balancers {
		g.add(mapObject{ID: b.GetLoadBalancerArn(), Kind: mapBalancer, Name: b.GetLoadBalancerName(), Parent: b.GetVpcId()})
		if b.GetScheme() == "internet-facing" {
			g.link(internetID, b.GetLoadBalancerArn())
		}
	}
	for _, e := range in.endpoints {
		if id := e.GetVpcEndpointId(); !isGone(e.GetState()) {
			g.add(mapObject{ID: id, Kind: mapEndpoint, Name: nameTag(e.GetTags()), Page: endpointRef(id, "").URL, Parent: e.GetVpcId()})
		}
	}
}

// networkID matches the IDs of the network objects that a policy or a hop can name.
var networkID = pattern.Lazy(`\b(?:vpce|tgw|pcx)-[0-9a-f]{8,}\b`)

// addAPIs adds APIs and VPC links. A private API is connected to the endpoints that are associated with it or that
// its policy names. If there are none, it is connected to the endpoints whose private DNS resolves its name.
func (in *inventory) addAPIs(g *mapGraph) {
	var resolving []string
	for _, e := range in.endpoints {
		if e.GetPrivateDnsEnabled() && len(resolving) < maxMapKind {
			resolving = append(resolving, e.GetVpcEndpointId())
		}
	}
	for _, api := range in.apis {
		o := g.add(mapObject{ID: api.GetId(), Kind: mapAPI, Name: api.GetName(), Note: "Public API", Page: apiRef(api.GetId(), "").URL})
		entries := []string{internetID}
		if isPrivate(api) {
			o.Note = "Private API"
			entries = slices.Concat(api.GetEndpointConfiguration().GetVpcEndpointIds(), networkID().FindAllString(api.GetPolicy(), -1))
		}
		if len(entries) == 0 {
			entries = resolving
		}
		for _, entry := range entries {
			g.link(entry, o.ID)
		}
	}
	for _, l := range in.links {
		g.add(mapObject{ID: l.GetId(), Kind: mapLink, Name: l.GetName()})
		for _, arn := range l.GetTargetArns() {
			g.link(l.GetId(), arn)
		}
	}
	for _, l := range in.linksV2 {
		g.add(mapObject{ID: l.GetVpcLinkId(), Kind: mapLink, Name: l.GetName()})
	}
}

// addAddresses records which object has each private address.
func (in *inventory) addAddresses(g *mapGraph) {
	// An endpoint lists its interfaces. The interface of a load balancer names the balancer in its description.
	owners := map[string]string{}
	for _, e := range in.endpoints {
		for _, id := range e.GetNetworkInterfaceIds() {
			owners[id] = e.GetVpcEndpointId()
		}
	}
	for _, b := range in.balancers {
		_, name, _ := strings.Cut(b.GetLoadBalancerArn(), ":loadbalancer/")
		owners["ELB "+name] = b.GetLoadBalancerArn()
	}
	for _, eni := range in.interfaces.GetNetworkInterfaces() {
		owner := cmp.Or(owners[eni.GetNetworkInterfaceId()], owners[eni.GetDescription()], eni.GetAttachment().GetInstanceId())
		if address := eni.GetPrivateIpAddress(); g.byID[owner] != nil {
			g.owners[address] = append(g.owners[address], owner)
		}
	}
}

// invokedFunction matches the unqualified ARN of a function in an integration's URI.
var invokedFunction = pattern.Lazy(`arn:[a-z-]+:lambda:[^:]+:\d+:function:[\w-]+`)

// addBackends connects the shown APIs to their integrations, and the shown load balancers to their targets. Each
// API and each target group costs a call, so objects that are not shown are skipped.
func (v *visit) addBackends(g *mapGraph, in *inventory, shown map[string]bool) error {
	var calls []func() error
	resources := make([][]*apigatewayv1.Resource, len(in.apis))
	for i, api := range in.apis {
		if shown[api.GetId()] {
			calls = append(calls, storing(&resources[i], func() ([]*apigatewayv1.Resource, error) { return v.resources(api.GetId()) }))
		}
	}
	var groups []*elbv2v1.TargetGroup
	for _, group := range in.groups {
		if len(groups) < maxMapKind && slices.ContainsFunc(group.GetLoadBalancerArns(), func(arn string) bool { return shown[arn] }) {
			groups = append(groups, group)
		}
	}
	health := make([]*elbv2v1.DescribeTargetHealthResponse, len(groups))
	for i, group := range groups {
		calls = append(calls, storing(&health[i], func() (*elbv2v1.DescribeTargetHealthResponse, error) {
			request := &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: group.TargetGroupArn}
			return elbv2v1.NewLoadBalancingClient(v).DescribeTargetHealth(v.ctx, request)
		}))
	}
	if err := v.gather(calls...); err != nil {
		return err
	}
	for i, api := range in.apis {
		for _, r := range resources[i] {
			for _, verb := range slices.Sorted(maps.Keys(r.GetResourceMethods())) {
				integration := r.GetResourceMethods()[verb].GetMethodIntegration()
				g.link(api.GetId(), invokedFunction().FindString(integration.GetUri()))
				g.link(api.GetId(), integration.GetConnectionId())
				g.link(integration.GetConnectionId(), integration.GetIntegrationTarget())
			}
		}
	}
	for i, group := range groups {
		for _, target := range health[i].GetTargetHealthDescriptions() {
			id := target.GetTarget().GetId()
			id = cmp.Or(g.ownerOf(id, group.GetVpcId()), id)
			g.targets[group.GetTargetGroupName()] = append(g.targets[group.GetTargetGroupName()], id)
			for _, arn := range group.GetLoadBalancerArns() {
				g.link(arn, id)
			}
		}
	}
	return nil
}

// ownerOf returns the ID of the object with a private address, as seen from a VPC. It returns "" if the owner is
// unknown or ambiguous.
func (g *mapGraph) ownerOf(address, vpc string) string {
	owners := g.owners[address]
	for _, id := range owners {
		if len(owners) == 1 || g.byID[id].Parent == vpc {
			return id
		}
	}
	return ""
}
