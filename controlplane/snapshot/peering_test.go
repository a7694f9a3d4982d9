package snapshot

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A client can reach the endpoint of a peered VPC as soon as both VPCs have the routes, and only while the
// peering connection exists.
func TestClientsOfPeeredVPCsAreRouted(t *testing.T) {
	in := func(r *statev1.Record, vpc string) *statev1.Record {
		r.GetNetworkInterface().VpcId, r.GetNetworkInterface().SubnetId = &vpc, proto.String("subnet-"+vpc)
		return r
	}
	side := func(vpc string) *ec2v1.VpcPeeringConnectionVpcInfo {
		return &ec2v1.VpcPeeringConnectionVpcInfo{VpcId: &vpc}
	}
	connection := &statev1.Record{
		Key: key(statev1.Type_TYPE_VPC_PEERING_CONNECTION, "pcx-1"),
		Value: &statev1.Record_VpcPeeringConnection{VpcPeeringConnection: &ec2v1.VpcPeeringConnection{
			RequesterVpcInfo: side("vpc-1"), AccepterVpcInfo: side("vpc-2"),
			Status: &ec2v1.VpcPeeringConnectionStateReason{Code: proto.String("active")},
		}},
	}
	served := in(eni("vpc-2", "eni-1", "10.2.0.4"), "vpc-2")
	served.GetNetworkInterface().InterfaceType = new("vpc_endpoint")
	f := newFeed(t)
	f.apply(puts(oldEdge()))
	f.apply(append(withTable("vpc-1", "10.1.0.0/16", 1, "10.2.0.0/16"), vpc("vpc-2", "10.2.0.0/16", 2), group("vpc-2", "sg-1"), connection,
		in(eni("vpc-1", "eni-client", "10.1.0.4"), "vpc-1"), served, in(eni("vpc-2", "eni-2", "10.2.0.5"), "vpc-2"),
		endpoint("vpc-2", "vpce-1", []string{"eni-1"}, []string{"sg-1"})))
	f.update()
	want := &edgev1.Vpc{Id: "vpc-2", Account: account, Region: region, Cidrs: []string{"10.2.0.0/16"}, LoopbackOctet: 2}
	expect(f, "vpc/vpc-2", &edgev1.Vpc{}, want)

	f.step("vpc/vpc-2", withTable("vpc-2", "10.2.0.0/16", 2, "10.1.0.0/16"))
	want.RoutedClients = []*edgev1.Client{{Address: "10.1.0.4", BindAddress: "127.1.0.4", Reaches: []string{"10.2.0.4"}}}
	expect(f, "vpc/vpc-2", &edgev1.Vpc{}, want)

	// Removing a route from the client's VPC updates the endpoint's VPC.
	f.step("vpc/vpc-1 vpc/vpc-2", withTable("vpc-1", "10.1.0.0/16", 1, "10.9.0.0/16"))
	f.step("vpc/vpc-1 vpc/vpc-2", withTable("vpc-1", "10.1.0.0/16", 1, "10.2.0.4/32"))
	f.step("vpc/vpc-1 vpc/vpc-2", nil, connection.GetKey())
	want.RoutedClients = nil
	expect(f, "vpc/vpc-2", &edgev1.Vpc{}, want)
}

// A rule that refers to a group in a peered VPC admits the group's current members, while the VPCs are peered.
func TestGroupOfPeeredVPC(t *testing.T) {
	r := rule("tcp", 443, 443, "sg-clients")
	r.ReferencedGroupInfo.UserId, r.ReferencedGroupInfo.VpcId = proto.String(account), proto.String("vpc-1")
	r.ReferencedGroupInfo.VpcPeeringConnectionId = proto.String("pcx-1")
	connection := state.NewRecord(state.KeyOf(key(statev1.Type_TYPE_VPC_PEERING_CONNECTION, "pcx-1")), &ec2v1.VpcPeeringConnection{
		RequesterVpcInfo: &ec2v1.VpcPeeringConnectionVpcInfo{VpcId: new("vpc-1")},
		AccepterVpcInfo:  &ec2v1.VpcPeeringConnectionVpcInfo{VpcId: new("vpc-2")},
		Status:           &ec2v1.VpcPeeringConnectionStateReason{Code: new("active")},
	})
	f := newFeed(t)
	f.apply(puts(oldEdge()))
	f.apply(puts(connection))
	f.apply(append(withTable("vpc-1", "10.1.0.0/16", 1, "10.2.0.0/16"), withTable("vpc-2", "10.2.0.0/16", 2, "10.1.0.0/16")...))
	f.apply(puts(group("vpc-1", "sg-clients"), group("vpc-2", "sg-1", r),
		eni("vpc-1", "eni-client", "10.1.0.4", "sg-clients"), eni("vpc-2", "eni-1", "10.2.0.4", "sg-1"), endpoint("vpc-2", "vpce-1", []string{"eni-1"}, []string{"sg-1"})))
	admitted := func(want ...string) {
		t.Helper()
		f.update()
		m := &edgev1.VpcEndpoint{}
		if err := proto.Unmarshal(f.have["vpce/vpce-1"].Body, m); err != nil || !slices.Equal(m.GetIngressCidrs(), want) || len(m.GetIngressGroups()) > 0 {
			t.Errorf("admits %v and %v (%v), want %v", m.GetIngressCidrs(), m.GetIngressGroups(), err, want)
		}
	}
	admitted("10.1.0.4/32")
	f.apply(puts(eni("vpc-1", "eni-more", "10.1.0.5", "sg-clients")))
	admitted("10.1.0.4/31")
	f.apply(nil, key(statev1.Type_TYPE_NETWORK_INTERFACE, "vpc-1/eni-client"))
	admitted("10.1.0.5/32")
	f.apply(nil, connection.GetKey())
	admitted()
}

// withTable returns a VPC with a route to the peering connection pcx-1.
func withTable(id, cidr string, octet uint32, to string) []*statev1.Record {
	r := vpc(id, cidr, octet)
	r.GetVpc().MainRouteTableId = "rtb-" + id
	return puts(r, &statev1.Record{
		Key: key(statev1.Type_TYPE_ROUTE_TABLE, id+"/rtb-"+id),
		Value: &statev1.Record_RouteTable{RouteTable: &ec2v1.RouteTable{
			RouteTableId: proto.String("rtb-" + id),
			Routes:       []*ec2v1.Route{{DestinationCidrBlock: &to, VpcPeeringConnectionId: proto.String("pcx-1")}},
		}},
	})
}

// oldEdge returns the registration of an edge of an earlier release, for which the clients in other VPCs are listed.
func oldEdge() *statev1.Record {
	return state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: "edge1"}, &statev1.Place{Kind: "edge"})
}
