package agreement

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
)

const everywhere = "0.0.0.0/0"

var networkChanges = []*change{
	{
		name:    "endpoint is down",
		subject: "endpoint's outage",
		apply:   injectOutage("endpoint %s down", "Endpoint"),
		affects: plainRequest(),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "endpoint responds with 503",
		subject: "endpoint's outage",
		apply:   injectOutage("endpoint %s status 503", "Endpoint"),
		affects: plainRequest(),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "peering is down",
		subject: "peering",
		apply:   injectOutage("peering %s down", "Peering"),
		affects: plainRequest().from("peer").to("endpoint alias"),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "attachment is down",
		apply:   injectOutage("attachment %s down", "SpokeAttachment"),
		affects: plainRequest().from("spoke").to("endpoint alias"),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "server is down",
		subject: "server",
		apply:   injectOutage("target %s down", "Server"),
		affects: plainRequest().to("server"),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "endpoint responds with 503 to some",
		subject: "endpoint's outage",
		apply:   injectOutage("endpoint %s status 503 50%%", "Endpoint"),
		affects: plainRequest(),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "target responds with 503",
		subject: "server",
		apply:   injectOutage("target %s status 503", "Server"),
		affects: plainRequest().to("ALB to server"),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "endpoint admits nobody",
		subject: "endpoint's ingress",
		apply:   restrictIngress("EndpointGroup", nil),
		affects: plainRequest(),
		stopsAt: reach.KindIngress,
	},
	{
		name:    "endpoint admits some",
		subject: "endpoint's ingress",
		apply:   restrictIngress("EndpointGroup", randomRules),
		affects: plainRequest().from("private subnet"),
	},
	{
		name:    "server admits nobody",
		subject: "server's ingress",
		apply:   restrictIngress("ServerGroup", nil),
		affects: plainRequest().to("server"),
		stopsAt: reach.KindIngress,
	},
	{
		name:    "server admits some",
		subject: "server's ingress",
		apply:   restrictIngress("ServerGroup", randomRules),
		affects: plainRequest().from("peer").to("NLB to server"),
	},
	{
		name:    "clients may not send",
		subject: "clients' egress",
		apply:   restrictEgress("ClientGroup", nil),
		affects: plainRequest().from("instance"),
		stopsAt: reach.KindEgress,
	},
	{
		name:    "clients may send to some",
		subject: "clients' egress",
		apply:   restrictEgress("ClientGroup", randomRules),
		affects: plainRequest().from("function"),
	},
	{
		name:    "ACL denies requests",
		apply:   func(w *world) func() { return w.deny(aclEntry{"Hub", 1, false, w.cidr("Peer"), 443, 443}) },
		affects: plainRequest().from("peer").to("endpoint alias"),
		stopsAt: reach.KindACL,
	},
	{
		name:    "ACL denies some source ports",
		apply:   func(w *world) func() { return w.deny(aclEntry{"Spoke", 2, false, everywhere, 1024, 45000}) },
		affects: plainRequest().from("spoke"),
		stopsAt: reach.KindACL,
	},
	{
		name:    "ACL denies something",
		apply:   denyAtRandom,
		affects: plainRequest().from("private subnet"),
	},
	{
		name:    "peer has no route",
		subject: "peering",
		apply:   removeRoute("PeerTable", "Hub", "Peering"),
		affects: plainRequest().from("peer").to("private domain"),
		stopsAt: reach.KindRoute,
	},
	{
		name:    "hub has no route to the peer",
		subject: "peering",
		apply:   removeRoute("HubTable", "Peer", "Peering"),
		affects: plainRequest().from("peer").to("ALB"),
		stopsAt: reach.KindBack,
	},
	{
		name:    "peering is not accepted",
		subject: "peering",
		apply:   replacePeering,
		affects: plainRequest().from("peer").to("endpoint name"),
		stopsAt: reach.KindRoute,
	},
	{
		name:    "gateway drops packets for the hub",
		apply:   blackhole("Hub"),
		affects: plainRequest().from("spoke").to("private domain"),
		stopsAt: reach.KindGateway,
	},
	{
		name:    "gateway drops packets for the spoke",
		apply:   blackhole("Spoke"),
		affects: plainRequest().from("spoke").to("NLB"),
		stopsAt: reach.KindGatewayBack,
	},
	{
		name:    "Resolver rule has no route",
		apply:   removeRoute("SpokeTable", "Hub", "Gateway"),
		affects: plainRequest().from("spoke"),
		stopsAt: hopkind.Name,
	},
	{
		name:    "private subnet has no way out",
		subject: "private subnet's route",
		apply:   removeRoute("PrivateTable", "", "Nat"),
		affects: plainRequest().from("function").to("public domain"),
		stopsAt: reach.KindRoute,
	},
	{
		name:    "hub has no way out",
		apply:   removeRoute("HubTable", "", "InternetGateway"),
		affects: plainRequest().from("function").to("public domain"),
		stopsAt: reach.KindRoute,
	},
	{
		name:    "private subnet bypasses NAT",
		subject: "private subnet's route",
		apply:   bypassNAT,
		affects: plainRequest().from("function").to("public ALB"),
		stopsAt: reach.KindNAT,
	},
	{
		name:    "Resolver rule is not associated",
		apply:   disassociateRule,
		affects: plainRequest().from("spoke"),
		stopsAt: hopkind.Name,
	},
	{
		name:    "endpoint changes its zones",
		apply:   toggleSecondZone,
		affects: plainRequest().to("ALB"),
	},
	{
		name:    "private DNS is off",
		apply:   disablePrivateDNS,
		affects: plainRequest(),
		stopsAt: hopkind.Name,
	},
}

var allTraffic = []*ec2v1.IpPermission{{IpProtocol: new("-1"), IpRanges: []*ec2v1.IpRange{{CidrIp: new(everywhere)}}}}

// randomRange returns the range of a VPC or of a subnet.
func (w *world) randomRange() string {
	if w.random.IntN(2) == 0 {
		return w.cidr(pick(w.random, vpcs))
	}
	return fmt.Sprintf("%s.%d.0/24", w.Networks["Hub"], pick(w.random, []int{0, 1, 9}))
}

// randomRules returns one rule for a range and one for a security group.
func randomRules(w *world) []*ec2v1.IpPermission {
	rule := func() *ec2v1.IpPermission {
		ports := pick(w.random, [][2]int32{{80, 80}, {443, 443}, {80, 443}, {0, 65535}})
		return &ec2v1.IpPermission{IpProtocol: new("tcp"), FromPort: &ports[0], ToPort: &ports[1]}
	}
	byRange := rule()
	byRange.IpRanges = []*ec2v1.IpRange{{CidrIp: new(w.randomRange())}}
	byGroup := rule()
	group := pick(w.random, []string{"Hub", "Client", "Endpoint", "Nlb", "Alb", "Link", "Server"})
	byGroup.UserIdGroupPairs = []*ec2v1.UserIdGroupPair{{GroupId: new(w.id(group + "Group"))}}
	return []*ec2v1.IpPermission{byRange, byGroup}
}

// ruleSource returns the rules that replace a security group's rule for all traffic. nil stands for no rules.
type ruleSource func(*world) []*ec2v1.IpPermission

func (source ruleSource) replace(w *world, authorize, revoke func([]*ec2v1.IpPermission)) (revert func()) {
	revoke(allTraffic)
	if source == nil {
		return func() { authorize(allTraffic) }
	}
	rules := source(w)
	authorize(rules)
	return func() {
		revoke(rules)
		authorize(allTraffic)
	}
}

func restrictIngress(group string, source ruleSource) func(*world) func() {
	return func(w *world) func() {
		id := new(w.id(group))
		authorize := func(rules []*ec2v1.IpPermission) {
			must(w.ec2.AuthorizeSecurityGroupIngress(w.ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{GroupId: id, IpPermissions: rules}))
		}
		revoke := func(rules []*ec2v1.IpPermission) {
			must(w.ec2.RevokeSecurityGroupIngress(w.ctx, &ec2v1.RevokeSecurityGroupIngressRequest{GroupId: id, IpPermissions: rules}))
		}
		return source.replace(w, authorize, revoke)
	}
}

func restrictEgress(group string, source ruleSource) func(*world) func() {
	return func(w *world) func() {
		id := new(w.id(group))
		authorize := func(rules []*ec2v1.IpPermission) {
			must(w.ec2.AuthorizeSecurityGroupEgress(w.ctx, &ec2v1.AuthorizeSecurityGroupEgressRequest{GroupId: id, IpPermissions: rules}))
		}
		revoke := func(rules []*ec2v1.IpPermission) {
			must(w.ec2.RevokeSecurityGroupEgress(w.ctx, &ec2v1.RevokeSecurityGroupEgressRequest{GroupId: id, IpPermissions: rules}))
		}
		return source.replace(w, authorize, revoke)
	}
}

// aclEntry is a rule of a VPC's default network ACL.
type aclEntry struct {
	vpc         string
	number      int32
	egress      bool
	cidr        string
	first, last int32
}

func (w *world) deny(e aclEntry) (revert func()) {
	acl := new(w.id(e.vpc + "Acl"))
	must(w.ec2.CreateNetworkAclEntry(w.ctx, &ec2v1.CreateNetworkAclEntryRequest{
		NetworkAclId: acl,
		RuleNumber:   &e.number,
		Egress:       &e.egress,
		Protocol:     new("6"),
		RuleAction:   new("deny"),
		CidrBlock:    &e.cidr,
		PortRange:    &ec2v1.PortRange{From: &e.first, To: &e.last},
	}))
	return func() {
		must(w.ec2.DeleteNetworkAclEntry(w.ctx, &ec2v1.DeleteNetworkAclEntryRequest{
			NetworkAclId: acl,
			RuleNumber:   &e.number,
			Egress:       &e.egress,
		}))
	}
}

func denyAtRandom(w *world) func() {
	ports := pick(w.random, [][2]int32{{80, 80}, {443, 443}, {1024, 32767}, {1024, 45000}, {32768, 65535}, {0, 65535}})
	return w.deny(aclEntry{
		vpc:    pick(w.random, []string{"Hub", "Hub", "Peer", "Spoke"}),
		number: 3,
		egress: w.random.IntN(2) == 0,
		cidr:   pick(w.random, []string{everywhere, w.randomRange(), w.randomRange()}),
		first:  ports[0],
		last:   ports[1],
	})
}

// route returns the route of a table to a VPC, or the default route if vpc is "". target is a logical ID.
func (w *world) route(table, vpc, target string) *ec2v1.CreateRouteRequest {
	route := &ec2v1.CreateRouteRequest{RouteTableId: new(w.id(table)), DestinationCidrBlock: new(everywhere)}
	if vpc != "" {
		route.DestinationCidrBlock = new(w.cidr(vpc))
	}
	id := new(w.id(target))
	switch target {
	case "Peering":
		route.VpcPeeringConnectionId = id
	case "Gateway":
		route.TransitGatewayId = id
	case "Nat":
		route.NatGatewayId = id
	default:
		route.GatewayId = id
	}
	return route
}

func removeRoute(table, vpc, target string) func(*world) func() {
	return func(w *world) func() {
		route := w.route(table, vpc, target)
		must(w.ec2.DeleteRoute(w.ctx, &ec2v1.DeleteRouteRequest{
			RouteTableId:         route.RouteTableId,
			DestinationCidrBlock: route.DestinationCidrBlock,
		}))
		return func() { must(w.ec2.CreateRoute(w.ctx, route)) }
	}
}

// bypassNAT routes the private subnet straight to the internet gateway, which needs a public address.
func bypassNAT(w *world) func() {
	restore := removeRoute("PrivateTable", "", "Nat")(w)
	must(w.ec2.CreateRoute(w.ctx, w.route("PrivateTable", "", "InternetGateway")))
	return func() {
		removeRoute("PrivateTable", "", "InternetGateway")(w)
		restore()
	}
}

// replacePeering routes through a new peering connection, which is accepted only when the change is reverted.
func replacePeering(w *world) func() {
	must(w.ec2.DeleteVpcPeeringConnection(w.ctx, &ec2v1.DeleteVpcPeeringConnectionRequest{VpcPeeringConnectionId: new(w.id("Peering"))}))
	id := must(w.ec2.CreateVpcPeeringConnection(w.ctx, &ec2v1.CreateVpcPeeringConnectionRequest{
		VpcId:     new(w.id("Peer")),
		PeerVpcId: new(w.id("Hub")),
	})).GetVpcPeeringConnection().VpcPeeringConnectionId
	w.ids["Peering"] = *id
	for table, vpc := range map[string]string{"PeerTable": "Hub", "HubTable": "Peer"} {
		restore := removeRoute(table, vpc, "Peering")(w)
		restore()
	}
	return func() {
		must(w.ec2.AcceptVpcPeeringConnection(w.ctx, &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: id}))
	}
}

// blackhole makes the transit gateway drop the packets for a VPC.
func blackhole(vpc string) func(*world) func() {
	return func(w *world) func() { return w.addStaticRoute("Gateway", w.Networks[vpc]+".0.0/17", nil) }
}

// gatewayTable returns the ID of a transit gateway's route table.
func (w *world) gatewayTable(gateway string) *string {
	found := must(w.ec2.DescribeTransitGateways(w.ctx, &ec2v1.DescribeTransitGatewaysRequest{TransitGatewayIds: []string{w.id(gateway)}}))
	return found.GetTransitGateways()[0].GetOptions().AssociationDefaultRouteTableId
}

// addStaticRoute adds a route to a transit gateway. The route is a blackhole if attachment is nil.
func (w *world) addStaticRoute(gateway, cidr string, attachment *string) (revert func()) {
	table := w.gatewayTable(gateway)
	must(w.ec2.CreateTransitGatewayRoute(w.ctx, &ec2v1.CreateTransitGatewayRouteRequest{
		TransitGatewayRouteTableId: table,
		DestinationCidrBlock:       &cidr,
		TransitGatewayAttachmentId: attachment,
		Blackhole:                  new(attachment == nil),
	}))
	return func() {
		must(w.ec2.DeleteTransitGatewayRoute(w.ctx, &ec2v1.DeleteTransitGatewayRouteRequest{
			TransitGatewayRouteTableId: table,
			DestinationCidrBlock:       &cidr,
		}))
	}
}

func disablePrivateDNS(w *world) func() {
	enable := func(on bool) {
		must(w.ec2.ModifyVpcEndpoint(w.ctx, &ec2v1.ModifyVpcEndpointRequest{VpcEndpointId: new(w.id("Endpoint")), PrivateDnsEnabled: &on}))
	}
	enable(false)
	return func() { enable(true) }
}

func disassociateRule(w *world) func() {
	resolver := resolverv1.NewRoute53ResolverClient(w.cluster.conn)
	rule := new(w.id("RuleId"))
	vpc := new(w.id("Spoke"))
	must(resolver.DisassociateResolverRule(w.ctx, &resolverv1.DisassociateResolverRuleRequest{ResolverRuleId: rule, VpcId: vpc}))
	return func() {
		must(resolver.AssociateResolverRule(w.ctx, &resolverv1.AssociateResolverRuleRequest{ResolverRuleId: rule, VpcId: vpc}))
	}
}

// toggleSecondZone adds or removes the endpoint's second interface. The load balancers keep their targets.
func toggleSecondZone(w *world) func() {
	toggle := func() {
		request := &ec2v1.ModifyVpcEndpointRequest{VpcEndpointId: new(w.id("Endpoint"))}
		if w.EndpointInBothZones {
			request.RemoveSubnetIds = []string{w.id("HubSubnet1")}
		} else {
			request.AddSubnetIds = []string{w.id("HubSubnet1")}
		}
		must(w.ec2.ModifyVpcEndpoint(w.ctx, request))
		w.EndpointInBothZones = !w.EndpointInBothZones
	}
	toggle()
	return toggle
}
