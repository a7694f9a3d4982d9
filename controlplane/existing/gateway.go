package existing

import (
	"cmp"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type internetGateway struct {
	Attachments []struct{ VpcId string }
	Tags        []*ec2v1.Tag
}

func (d *internetGateway) create(l *loader, it *item) error {
	vpcID := vpcOf(it.value)
	if vpcID != "" {
		if _, err := l.enterVPC(it, vpcID); err != nil {
			return err
		}
	}
	if _, err := l.ec2.CreateInternetGateway(l.as(it.place, ids{"igw": {it.id}}), &ec2v1.CreateInternetGatewayRequest{}); err != nil {
		return err
	}
	if vpcID != "" {
		req := &ec2v1.AttachInternetGatewayRequest{InternetGatewayId: &it.id, VpcId: &vpcID}
		if _, err := l.ec2.AttachInternetGateway(l.as(it.place, nil), req); err != nil {
			return err
		}
	}
	return l.finish(it, it.id, d.Tags, nil)
}

type natGateway struct {
	VpcId, SubnetId, State, ConnectivityType, AvailabilityMode string
	NatGatewayAddresses                                        []*ec2v1.NatGatewayAddress
	Tags                                                       []*ec2v1.Tag
}

func (d *natGateway) create(l *loader, it *item) error {
	switch {
	case !slices.Contains([]string{"", "available", "pending"}, d.State):
		return errOmitted
	case d.AvailabilityMode == "regional":
		return skip("Postern has no regional NAT gateways")
	case d.SubnetId == "":
		return apierr.BadRequest("SubnetId is missing")
	}
	if s := described[subnet](l, subnets, d.SubnetId); s != nil {
		d.VpcId = s.VpcId
	}
	if _, err := l.enterVPC(it, d.VpcId); err != nil {
		return err
	}
	if !l.hasSubnet(it.place, d.VpcId, d.SubnetId) {
		return skip("no file describes its subnet %s", d.SubnetId)
	}
	address := &ec2v1.NatGatewayAddress{}
	for i, a := range d.NatGatewayAddresses {
		if i == 0 || a.GetIsPrimary() {
			address = a
		}
	}
	req := &ec2v1.CreateNatGatewayRequest{SubnetId: &d.SubnetId, ConnectivityType: nonEmpty(d.ConnectivityType)}
	req.PrivateIpAddress = address.PrivateIp
	if d.ConnectivityType != "private" {
		var err error
		if req.AllocationId, err = l.allocateAddress(it.place, d.VpcId, address); err != nil {
			return err
		}
	}
	ctx := l.as(it.place, ids{"nat": {it.id}, "eni": {address.GetNetworkInterfaceId()}, "eipassoc": {address.GetAssociationId()}})
	if _, err := l.ec2.CreateNatGateway(ctx, req); err != nil {
		return err
	}
	return l.finish(it, d.VpcId+"/"+it.id, d.Tags, nil)
}

// allocateAddress creates the Elastic IP address of a public NAT gateway, and returns its allocation ID.
func (l *loader) allocateAddress(at Place, vpcID string, address *ec2v1.NatGatewayAddress) (*string, error) {
	filter := &ec2v1.Filter{Name: new("attachment.vpc-id"), Values: []string{vpcID}}
	found, err := l.ec2.DescribeInternetGateways(l.as(at, nil), &ec2v1.DescribeInternetGatewaysRequest{Filters: []*ec2v1.Filter{filter}})
	if err != nil {
		return nil, err
	}
	if len(found.GetInternetGateways()) == 0 {
		// The NAT gateway would fail. Without it, the routes to it are unknown instead of blocked.
		return nil, skip("no file describes the internet gateway of %s", vpcID)
	}
	made, err := l.ec2.AllocateAddress(l.as(at, ids{"eipalloc": {address.GetAllocationId()}}), &ec2v1.AllocateAddressRequest{})
	if err != nil || address.GetPublicIp() == "" {
		return nonEmpty(made.GetAllocationId()), err
	}
	if public, err := netip.ParseAddr(address.GetPublicIp()); err != nil || !public.Is4() {
		return nil, apierr.BadRequest("%.100q is not an IPv4 address", address.GetPublicIp())
	}
	return made.AllocationId, l.edit(at.key(statev1.Type_TYPE_ADDRESS, made.GetAllocationId()), func(r *statev1.Record) {
		r.GetAddress().PublicIp = address.PublicIp
	})
}

type peering struct {
	RequesterVpcInfo, AccepterVpcInfo *ec2v1.VpcPeeringConnectionVpcInfo
	Status                            struct{ Code string }
	Tags                              []*ec2v1.Tag
}

func (d *peering) create(l *loader, it *item) error {
	status := cmp.Or(d.Status.Code, "active")
	if status != "active" && status != "pending-acceptance" {
		return errOmitted
	}
	var loaded []Place
	for _, side := range []*ec2v1.VpcPeeringConnectionVpcInfo{d.RequesterVpcInfo, d.AccepterVpcInfo} {
		if err := ec2kind.VPC.Check(side.GetVpcId()); err != nil {
			return apierr.BadRequest("RequesterVpcInfo and AccepterVpcInfo must each have a valid VpcId")
		}
		at := Place{side.GetOwnerId(), side.GetRegion()}.or(it.place)
		if r := l.view.Find(statev1.Type_TYPE_VPC, "", side.GetVpcId()); r != nil {
			at = placeOfRecord(r)
			loaded = append(loaded, at)
		}
		side.OwnerId = &at.Account
		side.Region = &at.Region
		side.PeeringOptions = cmp.Or(side.PeeringOptions, &ec2v1.PeeringConnectionOptions{})
	}
	var err error
	switch len(loaded) {
	case 0:
		return skip("no file describes either of its VPCs")
	case 1:
		err = d.storeOneSide(l, it.id, status, loaded[0])
	default:
		err = d.connect(l, it.id, status, loaded[0], loaded[1])
	}
	for _, at := range slices.Backward(slices.Compact(loaded)) {
		if err != nil {
			break
		}
		it.place = at
		err = l.finish(it, it.id, d.Tags, func(r *statev1.Record) {
			p := r.GetVpcPeeringConnection()
			p.RequesterVpcInfo.PeeringOptions = d.RequesterVpcInfo.GetPeeringOptions()
			p.AccepterVpcInfo.PeeringOptions = d.AccepterVpcInfo.GetPeeringOptions()
		})
	}
	return err
}

func (d *peering) connect(l *loader, id, status string, requester, accepter Place) error {
	_, err := l.ec2.CreateVpcPeeringConnection(l.as(requester, ids{"pcx": {id}}), &ec2v1.CreateVpcPeeringConnectionRequest{
		VpcId:       d.RequesterVpcInfo.VpcId,
		PeerVpcId:   d.AccepterVpcInfo.VpcId,
		PeerOwnerId: &accepter.Account,
		PeerRegion:  &accepter.Region,
	})
	if err != nil {
		return err
	}
	made := l.view.Get(requester.key(statev1.Type_TYPE_VPC_PEERING_CONNECTION, id)).GetVpcPeeringConnection()
	if made.GetStatus().GetCode() == "failed" {
		return apierr.BadRequest("the ranges of its VPCs overlap")
	}
	if status == "active" {
		acceptance := &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &id}
		_, err = l.ec2.AcceptVpcPeeringConnection(l.as(accepter, nil), acceptance)
	}
	return err
}

// storeOneSide stores a connection to a VPC that is not loaded, which no operation can create.
func (d *peering) storeOneSide(l *loader, id, status string, at Place) error {
	if status != "active" {
		return errOmitted
	}
	return l.put(at.key(statev1.Type_TYPE_VPC_PEERING_CONNECTION, id), &ec2v1.VpcPeeringConnection{
		VpcPeeringConnectionId: &id,
		RequesterVpcInfo:       proto.CloneOf(d.RequesterVpcInfo),
		AccepterVpcInfo:        proto.CloneOf(d.AccepterVpcInfo),
		Status:                 &ec2v1.VpcPeeringConnectionStateReason{Code: &status, Message: new("Active")},
	})
}
