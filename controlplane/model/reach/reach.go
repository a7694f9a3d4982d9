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
	KindRoute   = "route"
	KindPeering = "peering"
	KindBack    = "return route"
	KindACL     = "network ACLs"
	KindEgress  = "egress rules"
	KindIngress = "ingress rules"
)

// Hop is one check on the path from a client to an address.
type Hop struct {
	Kind string
	// Subject holds the IDs of the deciding resources, such as a route table, a peering connection or
	// security groups.
	Subject string
	// Passes is false for the hop that stops the connection.
	Passes bool
	// Ignored is set if Postern lets the connection pass where AWS would not.
	Ignored bool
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
		vpc:     vpc,
		subnet:  eni.GetSubnetId(),
		zone:    eni.GetAvailabilityZone(),
		table:   tableOf(RouteTables(v, vpc), eni.GetSubnetId()),
		address: address,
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
	hops = append(hops, egress(v, from, to, port))
	return append(hops, ingress(v, from, to, port))
}

func stops(hops []Hop) bool { return !hops[len(hops)-1].Passes }

// Network is like Path, but returns only the checks that do not depend on a port: routes and peering. Edges
// enforce these checks for clients in peered VPCs.
func Network(v *state.View, from, to Interface) []Hop {
	there, connection := leads(v, KindRoute, from, to)
	hops := []Hop{there}
	if !there.Passes || connection == "" {
		return hops
	}
	hops = append(hops, Hop{
		Kind: KindPeering, Subject: connection, Passes: true,
		Detail: fmt.Sprintf("active between %s and %s", from.vpc.GetKey().GetId(), to.vpc.GetKey().GetId()),
	})
	back, _ := leads(v, KindBack, to, from)
	return append(hops, back)
}

// leads checks whether the route table of one end has a route to the other end. It also returns the peering
// connection that the route uses, or "" within a VPC.
func leads(v *state.View, kind string, from, to Interface) (Hop, string) {
	hop := Hop{Kind: kind, Subject: from.table.GetRouteTableId()}
	r, prefix := choose(from.table, to.address)
	if r == nil {
		hop.Detail = fmt.Sprintf("the table of %s has no route to %s", from.subnet, to.address)
		return hop, ""
	}
	target := Target(r)
	hop.Detail = fmt.Sprintf("%s → %s", prefix, target)
	connection := r.GetVpcPeeringConnectionId()
	same := state.KeyOf(from.vpc.GetKey()) == state.KeyOf(to.vpc.GetKey())
	switch {
	case r.GetState() != active:
		hop.Detail += " is a blackhole" + inactive(v, connection)
	case target == Local && same:
		hop.Passes = true
	case target == Local:
		hop.Detail += fmt.Sprintf(" stays in %s", from.vpc.GetKey().GetId())
	case connection != "" && other(Peering(v, connection), from.vpc) == to.vpc.GetKey().GetId():
		hop.Passes = true
		return hop, connection
	default:
		hop.Detail += fmt.Sprintf(" does not lead to %s", to.vpc.GetKey().GetId())
	}
	return hop, ""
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
func other(p *ec2v1.VpcPeeringConnection, vpc *statev1.Record) string {
	switch vpc.GetKey().GetId() {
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

// choose returns the route with the longest prefix that covers an address, or nil.
func choose(t *ec2v1.RouteTable, to netip.Addr) (best *ec2v1.Route, prefix netip.Prefix) {
	for _, r := range t.GetRoutes() {
		p, err := netip.ParsePrefix(r.GetDestinationCidrBlock() + r.GetDestinationIpv6CidrBlock())
		if err == nil && p.Contains(to) && (best == nil || p.Bits() > prefix.Bits()) {
			best, prefix = r, p
		}
	}
	return best, prefix
}

// Target returns the id of a route's target.
func Target(r *ec2v1.Route) string {
	return r.GetGatewayId() + r.GetEgressOnlyInternetGatewayId() + r.GetNatGatewayId() + r.GetNetworkInterfaceId() +
		r.GetVpcPeeringConnectionId()
}

// egress evaluates the egress rules of the client's security groups. Edges do not enforce these rules.
func egress(v *state.View, from, to Interface, port int32) Hop {
	hop := Hop{Kind: KindEgress, Subject: strings.Join(from.groups, ","), Passes: true}
	if rule := admitting(v, from, to, port, true); rule != nil {
		hop.Detail = described(rule)
		return hop
	}
	hop.Ignored = true
	hop.Detail = fmt.Sprintf(
		"no rule allows TCP %d to %s, which stops the connection on AWS; Postern does not enforce egress rules",
		port, to.address)
	return hop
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
			list := v.Get(state.Key{
				Type:    statev1.Type_TYPE_PREFIX_LIST,
				Account: k.GetAccount(),
				Region:  k.GetRegion(),
				ID:      rule.GetPrefixListId(),
			})
			if slices.ContainsFunc(list.GetPrefixList().GetEntries(), func(e *ec2v1.PrefixListEntry) bool { return covers(e.GetCidr()) }) {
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
