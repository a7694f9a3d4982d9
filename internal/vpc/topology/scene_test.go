package topology

import (
	"cmp"
	"net/netip"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// scene is a strict network in which a client connects to port 443 of a server. At first, nothing stops the connection.
//
// The VPCs a and b have the ranges 10.1.0.0/16 and 10.2.0.0/16. Their subnets, such as a1 to a3, each have their own ACL, and only
// the third is in another zone. The VPCs are peered, and attached to a transit gateway in their second subnets.
type scene struct {
	Network
	a, b           *edgev1.VpcNetwork
	hub            *edgev1.TransitGateway
	client, server End
}

// These are the ways from the client, 10.1.1.9, to the server.
func inOneSubnet(s *scene) { s.server = addHost(s.a, "10.1.1.8", "server") }
func inOneVPC(s *scene)    { s.server = addHost(s.a, "10.1.2.9", "server") }
func overPeering(*scene)   {}

func overGateway(s *scene) {
	for _, vpc := range []*edgev1.VpcNetwork{s.a, s.b} {
		vpc.Peerings = nil
		wayOut(vpc).VpcPeeringConnectionId = nil
		wayOut(vpc).TransitGatewayId = new("tgw-1")
	}
}

func newScene(edits ...func(*scene)) *scene {
	s := &scene{a: newVPC("a", "10.1", "b"), b: newVPC("b", "10.2", "a")}
	s.hub = &edgev1.TransitGateway{
		Id:          "tgw-1",
		Attachments: map[string]*edgev1.TransitAttachment{},
		Tables: map[string]*edgev1.TransitTable{
			"t": {Routes: map[string]*edgev1.TransitRoute{"10.1.0.0/16": {Vpc: "a"}, "10.2.0.0/16": {Vpc: "b"}}},
		},
	}
	for _, id := range []string{"a", "b"} {
		s.hub.Attachments[id] = &edgev1.TransitAttachment{
			Id: "to-" + id, Table: "t", Subnets: []string{id + "2"}, Available: true, GroupReferences: true,
		}
	}
	s.Strict = true
	s.VPC = func(id string) *edgev1.VpcNetwork { return map[string]*edgev1.VpcNetwork{"a": s.a, "b": s.b}[id] }
	s.Gateway = func(id string) *edgev1.TransitGateway { return map[string]*edgev1.TransitGateway{"tgw-1": s.hub}[id] }
	s.client = addHost(s.a, "10.1.1.9", "client")
	s.server = addHost(s.b, "10.2.1.9", "server")
	for _, edit := range edits {
		edit(s)
	}
	return s
}

func newVPC(id, prefix, peer string) *edgev1.VpcNetwork {
	vpc := &edgev1.VpcNetwork{
		Id:         id,
		Gateways:   []string{"tgw-1"},
		Peerings:   map[string]*edgev1.Peering{"pcx-1": {Vpc: peer, Status: active}},
		Subnets:    map[string]*edgev1.Subnet{},
		Acls:       map[string]*ec2v1.NetworkAcl{},
		Groups:     map[string]*edgev1.GroupRules{},
		Interfaces: map[string]*edgev1.NetworkInterface{},
		RouteTables: map[string]*ec2v1.RouteTable{"": {Routes: []*ec2v1.Route{
			route("10.0.0.0/8", &ec2v1.Route{VpcPeeringConnectionId: new("pcx-1")}),
			route(prefix+".0.0/16", &ec2v1.Route{GatewayId: new(local)}),
		}}},
		PrefixLists: map[string]*edgev1.PrefixList{"pl-private": {Cidrs: []string{"10.0.0.0/8"}}, "pl-unknown": {Unknown: true}},
	}
	for number, zone := range map[string]string{"1": "x", "2": "x", "3": "y"} {
		vpc.Subnets[id+number] = &edgev1.Subnet{Cidr: prefix + "." + number + ".0/24", Zone: zone, Acl: id + number}
		vpc.Acls[id+number] = &ec2v1.NetworkAcl{}
	}
	return vpc
}

// addHost adds a network interface with a security group that allows everything.
func addHost(vpc *edgev1.VpcNetwork, text, group string) End {
	address := netip.MustParseAddr(text)
	vpc.Interfaces[text] = &edgev1.NetworkInterface{Subnet: Host(vpc, address).Subnet, Groups: []string{group}}
	vpc.Groups[group] = &edgev1.GroupRules{PrefixLists: vpc.GetPrefixLists()}
	for _, way := range []bool{in, out} {
		vpc.Groups[group].Rules = append(vpc.Groups[group].Rules, groupRule(way, "-1", 0, 0, everywhere))
	}
	return Host(vpc, address)
}

// wayOut returns the route to the other VPC.
func wayOut(vpc *edgev1.VpcNetwork) *ec2v1.Route { return vpc.GetRouteTables()[""].GetRoutes()[0] }

// These are the directions of rules.
const in, out = false, true

// groupRule returns a rule for a range, a prefix list or a security group.
func groupRule(way bool, protocol string, first, last int32, other string) *ec2v1.SecurityGroupRule {
	r := &ec2v1.SecurityGroupRule{IsEgress: &way, IpProtocol: &protocol, FromPort: &first, ToPort: &last}
	switch {
	case strings.Contains(other, "/"):
		r.CidrIpv4 = &other
	case strings.HasPrefix(other, "pl-"):
		r.PrefixListId = &other
	default:
		r.ReferencedGroupInfo = &ec2v1.ReferencedSecurityGroup{GroupId: &other}
	}
	return r
}

// serverHas and clientHas replace the rules of a host's security group.
func serverHas(rules ...*ec2v1.SecurityGroupRule) func(*scene) {
	return func(s *scene) { s.server.Rules["server"].Rules = rules }
}

func clientHas(rules ...*ec2v1.SecurityGroupRule) func(*scene) {
	return func(s *scene) { s.client.Rules["client"].Rules = rules }
}

func https(way bool, other string) *ec2v1.SecurityGroupRule {
	return groupRule(way, "tcp", 443, 443, other)
}

// aclEntry appends an entry to a subnet's ACL, which allows the packets that no entry matches.
func aclEntry(subnet, action string, way bool, protocol string, first, last int32, cidr string) func(*scene) {
	return func(s *scene) {
		acl := s.VPC(subnet[:1]).GetAcls()[subnet]
		acl.Entrys = append(acl.Entrys, &ec2v1.NetworkAclEntry{
			RuleAction: &action, Egress: &way, Protocol: &protocol, CidrBlock: &cidr, PortRange: &ec2v1.PortRange{From: &first, To: &last},
		})
	}
}

func closed(subnet string, way bool) func(*scene) {
	return aclEntry(subnet, "deny", way, "-1", 0, 0, everywhere)
}

// withRoute adds a route to a range or a prefix list.
func withRoute(vpc, destination string, r *ec2v1.Route) func(*scene) {
	r.State = cmp.Or(r.State, new(active))
	if strings.HasPrefix(destination, "pl-") {
		r.DestinationPrefixListId = &destination
	} else {
		r.DestinationCidrBlock = &destination
	}
	return func(s *scene) {
		table := s.VPC(vpc).GetRouteTables()[""]
		table.Routes = append(table.Routes, r)
	}
}

func withoutRoute(vpc string) func(*scene) {
	return func(s *scene) { wayOut(s.VPC(vpc)).DestinationCidrBlock = new("172.16.0.0/12") }
}

// outcomeOf lists the hops that do not simply pass. It returns "" if the connection works.
func outcomeOf(hops []Hop) string {
	var parts []string
	for i, hop := range hops {
		switch {
		case !hop.Passes && i < len(hops)-1:
			return "the hops continue after " + hop.String()
		case hop.Unknown:
			parts = append(parts, "unknown "+hop.Kind)
		case hop.Reason == hopv1.Reason_REASON_UNKNOWN_VALUE:
			parts = append(parts, "made-up "+hop.Kind)
		case hop.Ignored:
			parts = append(parts, "ignored "+hop.Kind)
		case hop.Partial:
			parts = append(parts, "partly "+hop.Kind)
		case !hop.Passes:
			parts = append(parts, hop.Kind)
		}
	}
	return strings.Join(parts, "; ")
}

// row is the outcome that a scene must have.
type row struct {
	want  string
	edits []func(*scene)
}

func gets(want string, edits ...func(*scene)) row { return row{want, edits} }
func works(edits ...func(*scene)) row             { return row{"", edits} }

func checkRows(t *testing.T, observe func(*scene) string, rows map[string]row) {
	t.Helper()
	for name, r := range rows {
		if got := observe(newScene(r.edits...)); got != r.want {
			t.Errorf("%s: got %q, want %q", name, got, r.want)
		}
	}
}

func connect(s *scene) string { return outcomeOf(s.Connect(s.client, s.server, 443)) }
