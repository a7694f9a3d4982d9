package topology

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/posternhq/postern/internal/outage"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// hubAndSpoke returns a hub with a NAT gateway in zone a and a NAT instance in zone d, and a spoke that leaves through the hub.
func hubAndSpoke(o *outagev1.Outage) *Network {
	table := func(way *ec2v1.Route) *ec2v1.RouteTable {
		way.DestinationCidrBlock = new(everywhere)
		way.State = new(active)
		inside := &ec2v1.Route{DestinationCidrBlock: new("10.1.0.0/16"), GatewayId: new(local), State: new(active)}
		return &ec2v1.RouteTable{Routes: []*ec2v1.Route{inside, way}}
	}
	vpcs := map[string]*edgev1.VpcNetwork{
		"hub": {
			Id:     "hub",
			Region: "r",
			Subnets: map[string]*edgev1.Subnet{
				"a": {Cidr: "10.1.1.0/24", Zone: "ra", RouteTable: "public"},
				"b": {Cidr: "10.1.2.0/24", Zone: "rb", RouteTable: "gateway"},
				"c": {Cidr: "10.1.3.0/24", Zone: "rc", RouteTable: "instance"},
				"d": {Cidr: "10.1.4.0/24", Zone: "rd", RouteTable: "public"},
			},
			RouteTables: map[string]*ec2v1.RouteTable{
				"gateway":  table(&ec2v1.Route{NatGatewayId: new("nat-1")}),
				"public":   table(&ec2v1.Route{GatewayId: new("igw-1")}),
				"instance": table(&ec2v1.Route{NetworkInterfaceId: new("eni-nat")}),
			},
			NatGateways: map[string]string{"nat-1": "a"},
			Interfaces:  map[string]*edgev1.NetworkInterface{"10.1.4.4": {Id: "eni-nat", Subnet: "d"}},
		},
		"spoke": {
			Id:          "spoke",
			Region:      "r",
			Subnets:     map[string]*edgev1.Subnet{"b": {Cidr: "10.2.2.0/24", Zone: "rb", RouteTable: "main"}},
			RouteTables: map[string]*ec2v1.RouteTable{"main": table(&ec2v1.Route{TransitGatewayId: new("tgw")})},
		},
	}
	gateway := &edgev1.TransitGateway{
		Attachments: map[string]*edgev1.TransitAttachment{
			"hub":   {Id: "to-hub", Subnets: []string{"c", "b"}, Table: "t"},
			"spoke": {Id: "to-spoke", Subnets: []string{"b"}, Table: "t"},
		},
		Tables: map[string]*edgev1.TransitTable{"t": {Routes: map[string]*edgev1.TransitRoute{everywhere: {Vpc: "hub"}}}},
	}
	return &Network{
		VPC:     func(id string) *edgev1.VpcNetwork { return vpcs[id] },
		Gateway: func(string) *edgev1.TransitGateway { return gateway },
		Outages: outage.List{o},
	}
}

func TestOutagesStopConnections(t *testing.T) {
	const internet = ""
	for _, row := range []struct {
		name          string
		outage        *outagev1.Outage
		vpc, from, to string
		want          bool
	}{
		{"zone of the client", &outagev1.Outage{Zone: "rb"}, "hub", "10.1.2.9", "10.1.3.9", true},
		{"zone of the server", &outagev1.Outage{Zone: "rc"}, "hub", "10.1.2.9", "10.1.3.9", true},
		{"another zone", &outagev1.Outage{Zone: "ra"}, "hub", "10.1.2.9", "10.1.3.9", false},
		{"region", &outagev1.Outage{Region: "r"}, "hub", "10.1.2.9", "10.1.3.9", true},
		{"another region", &outagev1.Outage{Region: "s"}, "hub", "10.1.2.9", "10.1.3.9", false},
		{"zone of the NAT gateway", &outagev1.Outage{Zone: "ra"}, "hub", "10.1.2.9", internet, true},
		{"zone of an unused NAT gateway", &outagev1.Outage{Zone: "ra"}, "hub", "10.1.3.9", internet, false},
		{"zone of the NAT instance", &outagev1.Outage{Zone: "rd"}, "hub", "10.1.3.9", internet, true},
		{"zone of the hub's NAT gateway", &outagev1.Outage{Zone: "ra"}, "spoke", "10.2.2.9", internet, true},
		{"zone of the hub's unused NAT instance", &outagev1.Outage{Zone: "rd"}, "spoke", "10.2.2.9", internet, false},
		{"attachment of the spoke", &outagev1.Outage{Link: "to-spoke"}, "spoke", "10.2.2.9", internet, true},
		{"attachment of the hub", &outagev1.Outage{Link: "to-hub"}, "spoke", "10.2.2.9", internet, true},
		{"slow attachment", &outagev1.Outage{Link: "to-hub", DelayNanos: 1}, "spoke", "10.2.2.9", internet, false},
	} {
		row.outage.Share = 1
		n := hubAndSpoke(row.outage)
		from := Host(n.VPC(row.vpc), netip.MustParseAddr(row.from))
		hops := n.Outbound(from, End{}, 443)
		if row.to != internet {
			hops = n.Connect(from, Host(from.VPC, netip.MustParseAddr(row.to)), 443)
		}
		if got := Obstacle(hops).Kind == KindOutage; got != row.want {
			t.Errorf("%s: an outage stops the connection: got %t, want %t; the hops are %+v", row.name, got, row.want, hops)
		}
	}
}

// Each degradation is applied once: by a load balancer if the hops name it, and otherwise by an edge.
func TestDegradationsOfBalancers(t *testing.T) {
	slow := func(o *outagev1.Outage) func(*scene) {
		o.Share = 1
		o.DelayNanos = 1
		return func(s *scene) {
			s.a.Interfaces["10.1.1.9"].Id = "client"
			s.server.VPC.Interfaces[s.server.Address.String()].Id = "server"
			s.Outages = outage.List{o}
		}
	}
	zone, server := slow(&outagev1.Outage{Zone: "x"}), slow(&outagev1.Outage{Interfaces: []string{"server"}})
	fromBalancer := clientIs(ApplicationBalancer)
	applied := func(s *scene) string {
		return fmt.Sprint(len(Degradations(s.Connect(s.client, s.server, 443))), s.ZonesMetAtSource(s.client, s.server))
	}
	checkRows(t, applied, map[string]row{
		"between programs":           gets("0 []", zone),
		"a slow target":              gets("1 []", fromBalancer, server),
		"a slow source":              gets("0 []", fromBalancer, slow(&outagev1.Outage{Interfaces: []string{"client"}})),
		"a slow endpoint":            gets("0 []", fromBalancer, serverIs(Passive), server),
		"an endpoint's zone":         gets("1 [x]", fromBalancer, serverIs(Passive), zone),
		"a balancer's zone":          gets("1 []", serverIs(NetworkBalancer), zone),
		"a balancer's own interface": gets("0 []", serverIs(NetworkBalancer), server),
	})
}
