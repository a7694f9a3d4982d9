package ec2

import (
	"context"
	"testing"
	"time"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// The accepter is in a different account and region from the requester.
func TestPeeringAcrossAccounts(t *testing.T) {
	l := newLab(t)
	const far, region = "222222222222", "eu-west-1"
	here, there := l.Ctx(), servicetest.As(t.Context(), far, region)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	made, err := l.CreateVpc(there, &ec2v1.CreateVpcRequest{CidrBlock: new("10.2.0.0/16")})
	peer := servicetest.Must(t, made, err).GetVpc().GetVpcId()
	request := &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &vpc, PeerVpcId: &peer, PeerOwnerId: new(far), PeerRegion: new(region)}
	asked, err := l.CreateVpcPeeringConnection(here, request)
	id := servicetest.Must(t, asked, err).GetVpcPeeringConnection().GetVpcPeeringConnectionId()
	status := func(ctx context.Context) string {
		t.Helper()
		found, err := l.DescribeVpcPeeringConnections(ctx, &ec2v1.DescribeVpcPeeringConnectionsRequest{VpcPeeringConnectionIds: []string{id}})
		return servicetest.Must(t, found, err).GetVpcPeeringConnections()[0].GetStatus().GetCode()
	}
	if a, b := status(here), status(there); a != "pending-acceptance" || b != a {
		t.Errorf("asked: %s and %s", a, b)
	}
	_, err = l.CreateVpcPeeringConnection(here, request)
	servicetest.WantCode(t, err, "VpcPeeringConnectionAlreadyExists")
	_, err = l.AcceptVpcPeeringConnection(here, &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id})
	servicetest.WantCode(t, err, "OperationNotPermitted")
	_, err = l.DeleteVpcPeeringConnection(there, &ec2v1.DeleteVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id})
	servicetest.WantCode(t, err, "OperationNotPermitted")
	allow := &ec2v1.PeeringConnectionOptions{AllowDnsResolutionFromRemoteVpc: new(true)}
	options := &ec2v1.ModifyVpcPeeringConnectionOptionsRequest{VpcPeeringConnectionId: &id, RequesterPeeringConnectionOptions: allow}
	_, err = l.ModifyVpcPeeringConnectionOptions(here, options)
	servicetest.WantCode(t, err, "OperationNotPermitted")

	_, err = l.AcceptVpcPeeringConnection(there, &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id})
	servicetest.Must(t, 0, err)
	if a, b := status(here), status(there); a != "active" || b != a {
		t.Errorf("accepted: %s and %s", a, b)
	}
	_, err = l.ModifyVpcPeeringConnectionOptions(there, options)
	servicetest.WantCode(t, err, "OperationNotPermitted")
	changed, err := l.ModifyVpcPeeringConnectionOptions(here, options)
	if !servicetest.Must(t, changed, err).GetRequesterPeeringConnectionOptions().GetAllowDnsResolutionFromRemoteVpc() {
		t.Errorf("options %v", changed)
	}
	// Each side of the connection has its own tags.
	_, err = l.CreateTags(there, &ec2v1.CreateTagsRequest{ResourceIds: []string{id}, Tags: []*ec2v1.Tag{{Key: new("side"), Value: new("far")}}})
	servicetest.Must(t, 0, err)
	found, err := l.DescribeVpcPeeringConnections(here, &ec2v1.DescribeVpcPeeringConnectionsRequest{})
	if p := servicetest.Must(t, found, err).GetVpcPeeringConnections(); len(p) != 1 || len(p[0].GetTags()) != 0 {
		t.Errorf("the requester sees %v", p)
	}
	// Deleting a VPC deletes the connection on both sides.
	_, err = l.DeleteVpc(here, &ec2v1.DeleteVpcRequest{VpcId: &vpc})
	servicetest.Must(t, 0, err)
	_, err = l.DescribeVpcPeeringConnections(there, &ec2v1.DescribeVpcPeeringConnectionsRequest{VpcPeeringConnectionIds: []string{id}})
	servicetest.WantCode(t, err, "InvalidVpcPeeringConnectionID.NotFound")
}

func TestPeeringFails(t *testing.T) {
	l := newLab(t)
	vpc, same, other := l.VPC("10.1.0.0/16").GetVpcId(), l.VPC("10.1.0.0/17").GetVpcId(), l.VPC("10.2.0.0/16").GetVpcId()
	ask := func(peer string) (id, status string) {
		t.Helper()
		made, err := l.CreateVpcPeeringConnection(l.Ctx(), &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &vpc, PeerVpcId: &peer})
		id = servicetest.Must(t, made, err).GetVpcPeeringConnection().GetVpcPeeringConnectionId()
		found, err := l.DescribeVpcPeeringConnections(l.Ctx(), &ec2v1.DescribeVpcPeeringConnectionsRequest{VpcPeeringConnectionIds: []string{id}})
		return id, servicetest.Must(t, found, err).GetVpcPeeringConnections()[0].GetStatus().GetCode()
	}
	for _, peer := range []string{same, "vpc-00000000"} {
		id, status := ask(peer)
		if status != "failed" {
			t.Errorf("peering with %s is %s", peer, status)
		}
		_, err := l.AcceptVpcPeeringConnection(l.Ctx(), &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id})
		servicetest.WantCode(t, err, "InvalidStateTransition")
	}
	id, _ := ask(other)
	l.Now = l.Now.Add(7*24*time.Hour + time.Second)
	_, err := l.AcceptVpcPeeringConnection(l.Ctx(), &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id})
	servicetest.WantCode(t, err, "InvalidStateTransition")
	if _, status := ask(other); status != "pending-acceptance" {
		t.Errorf("a second request after the first expired is %s", status)
	}
}

// A request that was not accepted in time does not block the deletion of the VPC. A request in progress
// conflicts with the deletion of either VPC.
func TestPeeringHoldsVPC(t *testing.T) {
	l := newLab(t)
	const far = "222222222222"
	there := servicetest.As(t.Context(), far, servicetest.Region)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	made, err := l.CreateVpc(there, &ec2v1.CreateVpcRequest{CidrBlock: new("10.2.0.0/16")})
	peer := servicetest.Must(t, made, err).GetVpc().GetVpcId()
	written := func() uint64 {
		return l.View().Find(statev1.Type_TYPE_VPC, "", peer).GetModifyIndex()
	}
	before := written()
	_, err = l.CreateVpcPeeringConnection(l.Ctx(), &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &vpc, PeerVpcId: &peer, PeerOwnerId: new(far)})
	servicetest.Must(t, 0, err)
	if written() == before {
		t.Error("a deletion of the accepter's VPC would not notice the request")
	}
	_, err = l.DeleteVpc(there, &ec2v1.DeleteVpcRequest{VpcId: &peer})
	servicetest.WantCode(t, err, "DependencyViolation")
	l.Now = l.Now.Add(acceptWithin + time.Second)
	_, err = l.DeleteVpc(there, &ec2v1.DeleteVpcRequest{VpcId: &peer})
	servicetest.Must(t, 0, err)
}
