package topology

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/outage"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// leaves gives a subnet a route table of its own, with a default route.
func leaves(subnet string, r *ec2v1.Route) func(*scene) {
	return func(s *scene) {
		vpc := s.VPC(subnet[:1])
		vpc.Subnets[subnet].RouteTable = subnet
		vpc.RouteTables[subnet] = &ec2v1.RouteTable{RouteTableId: &subnet, Routes: []*ec2v1.Route{route(everywhere, r)}}
		vpc.RouteTables[subnet].Routes = append(vpc.RouteTables[subnet].Routes, vpc.RouteTables[""].GetRoutes()...)
	}
}

func isPublic(subnet string) func(*scene) {
	return leaves(subnet, &ec2v1.Route{GatewayId: new("igw-1")})
}

// hasNATGateway routes a subnet to a NAT gateway in the third subnet of its VPC.
func hasNATGateway(subnet, address string) func(*scene) {
	return func(s *scene) {
		vpc := s.VPC(subnet[:1])
		vpc.NatGateways = map[string]string{"nat-1": vpc.GetId() + "3"}
		vpc.NatAddresses = map[string]string{"nat-1": address}
		vpc.Interfaces[address] = &edgev1.NetworkInterface{Subnet: vpc.GetId() + "3", Kind: Passive, PublicAddress: "198.18.0.1"}
		leaves(subnet, &ec2v1.Route{NatGatewayId: new("nat-1")})(s)
		isPublic(vpc.GetId() + "3")(s)
	}
}

func hasNATInstance(s *scene) {
	addHost(s.a, "10.1.2.4", "nat")
	s.a.Interfaces["10.1.2.4"].Id = "eni-nat"
	s.a.Interfaces["10.1.2.4"].PublicAddress = "198.18.0.2"
	leaves("a1", &ec2v1.Route{NetworkInterfaceId: new("eni-nat")})(s)
	isPublic("a2")(s)
}

// throughHub sends the client's traffic through the transit gateway to a NAT gateway in the other VPC.
func throughHub(s *scene) {
	overGateway(s)
	leaves("a1", &ec2v1.Route{TransitGatewayId: new("tgw-1")})(s)
	s.hub.Tables["t"].Routes[everywhere] = &edgev1.TransitRoute{Vpc: "b"}
	s.hub.Attachments["b"].Subnets = []string{"b2", "b3"}
	hasNATGateway("b2", "10.2.3.4")(s)
}

func TestWayOut(t *testing.T) {
	nat := hasNATGateway("a1", "10.1.3.4")
	foreignHub := func(s *scene) { s.b.Account = "other" }
	for name, c := range map[string]struct {
		edits []func(*scene)
		want  string
	}{
		"no route":                 {nil, "no route to the internet: add a route to a NAT gateway"},
		"a public subnet":          {[]func(*scene){isPublic("a1")}, "passes from invalid IP"},
		"a NAT gateway":            {[]func(*scene){nat}, "passes from 198.18.0.1"},
		"a NAT instance":           {[]func(*scene){hasNATInstance}, "passes from 198.18.0.2"},
		"a hub":                    {[]func(*scene){throughHub}, "passes from 198.18.0.1"},
		"a VPN":                    {[]func(*scene){leaves("a1", &ec2v1.Route{GatewayId: new("vgw-1")})}, "vgw-1 to your own network"},
		"a function":               {[]func(*scene){isPublic("a1"), clientIs(Function)}, "a function has no public address"},
		"no egress rule":           {[]func(*scene){isPublic("a1"), clientHas()}, "fails at egress rules"},
		"no egress rule for a NAT": {[]func(*scene){nat, clientHas()}, "fails at egress rules"},
		"a closed NAT":             {[]func(*scene){nat, closed("a3", in)}, "fails at network ACLs"},
		"a closed hub":             {[]func(*scene){throughHub, closed("b3", in)}, "fails at network ACLs"},
		"a foreign hub":            {[]func(*scene){throughHub, closed("b3", in), foreignHub}, "network ACLs in account other"},
		"a peering":                {[]func(*scene){leaves("a1", &ec2v1.Route{VpcPeeringConnectionId: new("pcx-1")})}, "does not carry this traffic"},
		"real addresses":           {[]func(*scene){nat, func(s *scene) { s.a.LoopbackOctet = 0 }}, "passes from invalid IP"},
		"an isolated NAT":          {[]func(*scene){nat, func(s *scene) { s.a.Subnets["a3"].RouteTable = "" }}, "a3 has no route to the internet."},
		"a NAT in a loop":          {[]func(*scene){nat, func(s *scene) { s.a.Subnets["a3"].RouteTable = "a1" }}, "whose route leads back to it"},
		"a deleted NAT":            {[]func(*scene){nat, func(s *scene) { s.a.RouteTables["a1"].Routes[0].State = new("blackhole") }}, "→ nat-1 is a blackhole"},
		"a hub without it":         {[]func(*scene){throughHub, func(s *scene) { delete(s.hub.Tables["t"].Routes, everywhere) }}, "has no route from a"},
		"an isolated hub":          {[]func(*scene){throughHub, func(s *scene) { s.b.Subnets["b2"].RouteTable = "" }}, "b2 has no route to the internet."},
		"a hub without a NAT":      {[]func(*scene){throughHub, isPublic("b2")}, "igw-1: does not carry this traffic"},
		"a private instance": {
			[]func(*scene){isPublic("a1"), func(s *scene) { s.a.Interfaces["10.1.1.9"].IsPrivate = true }}, "the instance has no public address",
		},
		"a NAT instance that checks sources": {
			[]func(*scene){hasNATInstance, func(s *scene) { s.a.Interfaces["10.1.2.4"].SourceDestCheck = true }}, "source/destination check",
		},
		"a NAT instance without rules": {[]func(*scene){hasNATInstance, func(s *scene) { s.a.Groups["nat"].Rules = nil }}, "fails at ingress rules"},
		"a VPC that is not loaded": {
			[]func(*scene){
				leaves("a1", &ec2v1.Route{VpcPeeringConnectionId: new("pcx-1")}), func(s *scene) { s.a.Peerings["pcx-1"].VpcUnknown = true },
			},
			"unchecked: the route",
		},
	} {
		s := newScene(append([]func(*scene){func(s *scene) { s.a.LoopbackOctet = 1 }}, c.edits...)...)
		way := s.WayOut(s.client, netip.Addr{}, 443)
		got := "passes from " + way.PublicSource().String()
		if way.Failure != "" {
			got = "fails at " + way.Failure + "."
		} else if way.Unchecked != "" {
			got = "unchecked: " + way.Unchecked
		}
		if !strings.Contains(got, c.want) || way.Stopped() != (way.Failure != "") || strings.Contains(outcomeOf(way.Hops), "continue") {
			t.Errorf("%s: got %q and the hops %v, want %q", name, got, way.Hops, c.want)
		}
	}
}

func TestWayThroughAHubRepeatsNoHopOfTheSender(t *testing.T) {
	s := newScene(throughHub)
	counts := map[string]int{}
	for _, hop := range s.WayOut(s.client, netip.Addr{}, 443).Hops {
		counts[hop.Kind]++
	}
	if counts[KindRoute] != 3 || counts[KindEgress] != 2 || counts[KindGateway] != 1 {
		t.Errorf("got the hops %v", counts)
	}
}

func TestOnlyACertainHopLetsAWayPass(t *testing.T) {
	s := newScene()
	for _, hop := range []Hop{{}, {Passes: true, Ignored: true}, {Passes: true, Partial: true}} {
		if way := s.NewWay(s.client); way.Add(hop) || !way.Stopped() {
			t.Errorf("%+v passes", hop)
		}
	}
}

func TestFailureNamesOnlyTheAccountOfAForeignHop(t *testing.T) {
	s := newScene(func(s *scene) { s.a.Account, s.b.Account = "own", "other" })
	if way := s.NewWay(s.client); way.Add(Hop{Detail: "own"}) || !strings.Contains(way.Failure, "own") {
		t.Errorf("a hop without an owner: got %q", way.Failure)
	}
	for kind, isHidden := range map[string]bool{KindRoute: false, KindEgress: false, KindIngress: true} {
		way := s.NewWay(s.client)
		if way.AddPath(s.client, s.server, []Hop{{Kind: kind, Detail: "secret"}}) || strings.Contains(way.Failure, "secret") == isHidden {
			t.Errorf("%s: got %q", kind, way.Failure)
		}
	}
}

func TestProgramIsToleratedUnlessAnOutageStopsIt(t *testing.T) {
	lostZone := func(s *scene) { s.Outages = outage.List{&outagev1.Outage{Zone: "x", Share: 1}} }
	checkRows(t, func(s *scene) string {
		way := s.WayOut(s.client, netip.Addr{}, 443)
		way.Tolerate()
		return outcomeOf(way.Hops)
	}, map[string]row{
		"a way out":   works(isPublic("a1")),
		"no way out":  gets("ignored route"),
		"a lost zone": gets(KindOutage, isPublic("a1"), lostZone),
	})
}
