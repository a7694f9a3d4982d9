package reach

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the kinds of checks (hops) that a connection passes, in the order in which they apply.
const (
	KindRoute       = "route"
	KindPeering     = "peering"
	KindGateway     = "transit gateway"
	KindBack        = "return route"
	KindGatewayBack = "transit gateway, return"
	KindACL         = "network ACLs"
	KindEgress      = "egress rules"
	KindIngress     = "ingress rules"
)

// Hop is one check on the path from a client to an address.
type Hop struct {
	Kind string
	// Subject holds the IDs of the deciding resources, such as a route table, a peering connection or
	// security groups.
	Subject string
	// GatewayOwner is set if a route table of a transit gateway decides. It is the account that may see that table.
	GatewayOwner string
	// Passes is false for the hop that stops the connection.
	Passes bool
	// Ignored is set if Postern lets the connection pass where AWS would not.
	Ignored bool
	// Partial is set, together with Passes, if the hop stops only some connections.
	Partial bool
	Detail  string
}

// Interface is a network interface in a VPC, the end of a path.
type Interface struct {
	vpc    *statev1.Record
	subnet string
	zone   string
	// table is the route table of the interface's subnet.
	table   *ec2v1.RouteTable
	address netip.Addr
	groups  []string
	// function is true for an interface of Lambda functions.
	function bool
}

// At returns a network interface together with its VPC, route table and security groups, for tracing a
// connection. The parameter "like" is any record key in the same account and region. At returns false if
// the interface is not in a VPC.
func At(v *state.View, like *statev1.Key, eni *ec2v1.NetworkInterface) (Interface, bool) {
	vpc := v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: like.GetAccount(), Region: like.GetRegion(), ID: eni.GetVpcId()})
	address, err := netip.ParseAddr(eni.GetPrivateIpAddress())
	if vpc == nil || err != nil {
		return Interface{}, false
	}
	at := Interface{
		vpc:      vpc,
		subnet:   eni.GetSubnetId(),
		zone:     eni.GetAvailabilityZone(),
		table:    tableOf(RouteTables(v, vpc), eni.GetSubnetId()),
		address:  address,
		function: eni.GetInterfaceType() == "lambda",
	}
	for _, g := range eni.GetGroups() {
		at.groups = append(at.groups, g.GetGroupId())
	}
	return at, true
}

// Address is the address of the interface in its VPC.
func (i Interface) Address() netip.Addr { return i.address }

// VPC is the key of the VPC that has the interface.
func (i Interface) VPC() *statev1.Key { return i.vpc.GetKey() }

// Zone is the availability zone of the interface.
func (i Interface) Zone() string { return i.zone }

// Path traces a TCP connection from one interface to a port of another. It returns the checks (hops) along
// the way, and ends at the first check that blocks the connection.
func Path(v *state.View, from, to Interface, port int32) []Hop {
	hops := Network(v, from, to)
	if stops(hops) {
		return hops
	}
	if acls, apply := networkACLs(v, from, to, port); apply {
		if hops = append(hops, acls); stops(hops) {
			return hops
		}
	}
	if hops = append(hops, egress(v, from, to.seenBy(v, from, true), port)); stops(hops) {
		return hops
	}
	return append(hops, ingress(v, from.seenBy(v, to, false), to, port))
}

// seenBy returns the interface as the egress or ingress rules of another interface see it. It has no security
// groups if those rules cannot refer to the groups of its VPC.
func (i Interface) seenBy(v *state.View, other Interface, egress bool) Interface {
	if !SeesGroupsOf(v, other.vpc.GetKey(), i.vpc.GetKey().GetId(), egress) {
		i.groups = nil
	}
	return i
}

func stops(hops []Hop) bool { return !hops[len(hops)-1].Passes }

// Network is like Path, but returns only the checks that do not depend on a port: routes, peering connections
// and transit gateways. Edges enforce these checks for clients in other VPCs.
func Network(v *state.View, from, to Interface) []Hop {
	hops := oneWay(v, KindRoute, KindGateway, from, to)
	if stops(hops) || from.vpc.GetKey().GetId() == to.vpc.GetKey().GetId() {
		return hops
	}
	if r, _ := choose(v, from, to.address); r.GetVpcPeeringConnectionId() != "" {
		hops = append(hops, Hop{
			Kind: KindPeering, Subject: r.GetVpcPeeringConnectionId(), Passes: true,
			Detail: fmt.Sprintf("active between %s and %s", from.vpc.GetKey().GetId(), to.vpc.GetKey().GetId()),
		})
	}
	return append(hops, oneWay(v, KindBack, KindGatewayBack, to, from)...)
}

// oneWay checks the routes for the packets in one direction: the route table of the sender's subnet and, if
// that table leads to a transit gateway, the gateway's route table.
func oneWay(v *state.View, routeKind, gatewayKind string, from, to Interface) []Hop {
	hops := []Hop{leads(v, routeKind, from, to)}
	if g, ok := gatewayTo(v, from, to); ok && !stops(hops) {
		hops = append(hops, g.forwards(gatewayKind, from, to))
	}
	return hops
}

// leads checks whether the route table of one end has a route to the other end, or to a transit gateway.
func leads(v *state.View, kind string, from, to Interface) Hop {
	hop := Hop{Kind: kind, Subject: from.table.GetRouteTableId()}
	r, prefix := choose(v, from, to.address)
	if r == nil {
		hop.Detail = fmt.Sprintf("the table of %s has no route to %s", from.subnet, to.address)
		return hop
	}
	target := Target(r)
	hop.Detail = fmt.Sprintf("%s → %s", prefix, target)
	connection := r.GetVpcPeeringConnectionId()
	same := state.KeyOf(from.vpc.GetKey()) == state.KeyOf(to.vpc.GetKey())
	g, viaGateway := gatewayTo(v, from, to)
	switch {
	case r.GetState() != active && viaGateway:
		hop.Detail += " is a blackhole: " + g.whyUnusable(from.vpc.GetKey().GetId())
	case r.GetState() != active:
		hop.Detail += " is a blackhole" + inactive(v, connection)
	case target == Local && same, viaGateway:
		hop.Passes = true
	case target == Local:
		hop.Detail += fmt.Sprintf(" stays in %s", from.vpc.GetKey().GetId())
	case connection != "" && other(Peering(v, connection), from.vpc.GetKey()) == to.vpc.GetKey().GetId():
		hop.Passes = true
	default:
		hop.Detail += fmt.Sprintf(" does not lead to %s", to.vpc.GetKey().GetId())
	}
	return hop
}

func inactive(v *state.View, connection string) string {
	if connection == "" {
		return ""
	}
	if p := Peering(v, connection); p != nil {
		return ": the peering connection is " + p.GetStatus().GetCode()
	}
	return ": the peering connection does not exist"
}

// other returns the VPC at the other end of a peering connection from vpc.
func other(p *ec2v1.VpcPeeringConnection, vpc *statev1.Key) string {
	switch vpc.GetId() {
	case p.GetRequesterVpcInfo().GetVpcId():
		return p.GetAccepterVpcInfo().GetVpcId()
	case p.GetAccepterVpcInfo().GetVpcId():
		return p.GetRequesterVpcInfo().GetVpcId()
	}
	return ""
}

// tableOf returns the route table that a subnet uses: the associated one, else the main one.
func tableOf(tables []*ec2v1.RouteTable, subnet string) *ec2v1.RouteTable {
	var main *ec2v1.RouteTable
	for _, t := range tables {
		for _, a := range t.GetAssociations() {
			if a.GetSubnetId() == subnet && subnet != "" {
				return t
			}
			if a.GetMain() {
				main = t
			}
		}
	}
	return main
}

// choose returns the route that an interface uses for an address, or nil if there is none. The longest prefix
// wins. Among equal prefixes, a route to a range wins over a route to a prefix list.
func choose(v *state.View, from Interface, to netip.Addr) (best *ec2v1.Route, prefix netip.Prefix) {
	consider := func(r *ec2v1.Route, cidr string) {
		p, err := netip.ParsePrefix(cidr)
		if err == nil && p.Contains(to) && (best == nil || p.Bits() > prefix.Bits()) {
			best, prefix = r, p
		}
	}
	for _, r := range from.table.GetRoutes() {
		consider(r, r.GetDestinationCidrBlock()+r.GetDestinationIpv6CidrBlock())
	}
	vpc := from.vpc.GetKey()
	for _, r := range from.table.GetRoutes() {
		if id := r.GetDestinationPrefixListId(); id != "" {
			list := v.Get(state.Key{Type: statev1.Type_TYPE_PREFIX_LIST, Account: vpc.GetAccount(), Region: vpc.GetRegion(), ID: id})
			for _, entry := range list.GetPrefixList().GetEntries() {
				consider(r, entry.GetCidr())
			}
		}
	}
	return best, prefix
}

// Target returns the id of a route's target.
func Target(r *ec2v1.Route) string {
	return r.GetGatewayId() + r.GetEgressOnlyInternetGatewayId() + r.GetNatGatewayId() + r.GetNetworkInterfaceId() +
		r.GetVpcPeeringConnectionId() + r.GetTransitGatewayId()
}

// egress evaluates the egress rules of the client's security groups. They apply only under --strict.
func egress(v *state.View, from, to Interface, port int32) Hop {
	hop := Hop{Kind: KindEgress, Subject: strings.Join(from.groups, ","), Passes: true}
	if len(from.groups) == 0 {
		hop.Detail = "the client has no security groups"
		return hop
	}
	if rule := admitting(v, from, to, port, true); rule != nil {
		hop.Detail = described(rule)
		return hop
	}
	hop.Detail = fmt.Sprintf("no rule allows TCP %d to %s", port, to.address)
	return Lenient(v, hop)
}

func ingress(v *state.View, from, to Interface, port int32) Hop {
	hop := Hop{Kind: KindIngress, Subject: strings.Join(to.groups, ",")}
	rule := admitting(v, to, from, port, false)
	if rule == nil {
		hop.Detail = fmt.Sprintf("no rule allows TCP %d from %s", port, from.address)
		return hop
	}
	hop.Passes, hop.Detail = true, described(rule)
	return hop
}

// admitting returns a security group rule of the interface at that allows a connection with the interface
// other, or nil if there is none.
func admitting(v *state.View, at, other Interface, port int32, egress bool) *ec2v1.SecurityGroupRule {
	k := at.vpc.GetKey()
	for _, id := range at.groups {
		r := v.Get(state.Key{
			Type:    statev1.Type_TYPE_SECURITY_GROUP,
			Account: k.GetAccount(),
			Region:  k.GetRegion(),
			ID:      k.GetId() + "/" + id,
		})
		for _, rule := range r.GetSecurityGroup().GetRules() {
			if rule.GetIsEgress() != egress || !Covers(rule, port) {
				continue
			}
			covers := func(cidr string) bool {
				p, err := netip.ParsePrefix(cidr)
				return err == nil && p.Contains(other.address)
			}
			if covers(rule.GetCidrIpv4()+rule.GetCidrIpv6()) || slices.Contains(other.groups, rule.GetReferencedGroupInfo().GetGroupId()) {
				return rule
			}
			if slices.ContainsFunc(PrefixListRanges(v, k, rule.GetPrefixListId()), covers) {
				return rule
			}
		}
	}
	return nil
}

// Covers reports whether a rule applies to the given TCP port.
func Covers(r *ec2v1.SecurityGroupRule, port int32) bool {
	switch r.GetIpProtocol() {
	case "-1":
		return true
	case "tcp", "6":
		return r.GetFromPort() <= port && port <= r.GetToPort()
	}
	return false
}

func described(r *ec2v1.SecurityGroupRule) string {
	return fmt.Sprintf("%s of %s allows %s", r.GetSecurityGroupRuleId(), r.GetGroupId(),
		r.GetCidrIpv4()+r.GetCidrIpv6()+r.GetPrefixListId()+r.GetReferencedGroupInfo().GetGroupId())
}
