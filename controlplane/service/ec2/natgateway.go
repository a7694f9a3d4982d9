package ec2

import (
	"context"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// CreateNatGateway creates a NAT gateway and its interface. Only the response shows the state "pending". As
// on AWS, a public NAT gateway enters the state "failed" if its VPC has no internet gateway.
func (s *server) CreateNatGateway(ctx context.Context, req *ec2v1.CreateNatGatewayRequest) (*ec2v1.CreateNatGatewayResponse, error) {
	return create(ctx, s, req, ec2kind.NATGateway, func(
		v *state.View, c service.Caller, tags []*ec2v1.Tag,
	) (*service.Decision[*ec2v1.CreateNatGatewayResponse], error) {
		var address netip.Addr
		public := req.GetConnectivityType() != "private"
		switch {
		case req.GetAvailabilityMode() == "regional" || req.GetVpcId() != "":
			return nil, apierr.Unsupported("Regional NAT gateways are not available: give subnetId.")
		case len(req.GetSecondaryAllocationIds())+len(req.GetSecondaryPrivateIpAddresses()) > 0 ||
			req.GetSecondaryPrivateIpAddressCount() > 0:
			return nil, apierr.Unsupported("Secondary addresses of a NAT gateway are not available.")
		case public && req.GetConnectivityType() != "" && req.GetConnectivityType() != "public":
			return nil, invalidValue("Value (%s) for parameter connectivityType is invalid. It is public or private.",
				req.GetConnectivityType())
		case public && req.GetAllocationId() == "":
			return nil, missingParameter("AllocationId")
		case !public && req.GetAllocationId() != "":
			return nil, invalidCombination("A private NAT gateway has no allocationId")
		}
		if req.GetSubnetId() == "" {
			return nil, missingParameter("subnetId")
		}
		if text := req.GetPrivateIpAddress(); text != "" {
			var err error
			if address, err = netip.ParseAddr(text); err != nil {
				return nil, invalidValue("Value (%s) for parameter privateIpAddress is invalid. This is not a valid IPv4 address.", text)
			}
		}
		answer := &ec2v1.CreateNatGatewayResponse{}
		w, subnet, err := openChild(s.cfg, v, c, ec2kind.Subnet, req.GetSubnetId())
		if err != nil {
			return nil, err
		}
		nat := &ec2v1.NatGateway{
			NatGatewayId: new(s.cfg.NewEC2ID("nat")), VpcId: new(w.id()), SubnetId: req.SubnetId, Tags: tags, State: new("available"),
			ConnectivityType: new("public"), CreateTime: new(s.cfg.Now().UTC().Format(time.RFC3339)),
		}
		if !public {
			nat.ConnectivityType = new("private")
		}
		if err := w.connect(nat, subnet.GetSubnet(), address, c, req.GetAllocationId()); err != nil {
			return nil, err
		}
		w.put(w.child(statev1.Type_TYPE_NAT_GATEWAY, nat.GetNatGatewayId()), nat)
		answer.NatGateway = showNATGateway(nat)
		answer.ClientToken = req.ClientToken
		answer.NatGateway.State = new("pending")
		return service.NewDecision(w.done(), answer), nil
	})
}

// connect gives a NAT gateway its interface and addresses, or marks the gateway as failed.
func (w *vpcWrite) connect(nat *ec2v1.NatGateway, subnet *ec2v1.Subnet, private netip.Addr, c service.Caller, allocation string) error {
	var elastic *ec2v1.Address
	if allocation != "" {
		r, err := findAddress(w.view, c, allocation, "", "")
		if err != nil {
			return err
		}
		if r.GetAddress().GetAssociationId() != "" {
			return alreadyAssociated("elastic IP address %s is already associated", allocation)
		}
		if gatewayOf(w.view, w.key) == "" {
			nat.State, nat.FailureCode = new("failed"), new("Gateway.NotAttached")
			nat.FailureMessage = new("Network " + w.id() + " has no Internet gateway attached")
			return nil
		}
		elastic = w.guarded(r).GetAddress()
	}
	eni, err := w.newInterface(subnet, private, nil, nil)
	if err != nil {
		return err
	}
	eni.InterfaceType = new("nat_gateway")
	eni.RequesterManaged = new(true)
	eni.SourceDestCheck = new(false)
	eni.Description = new("Interface for NAT Gateway " + nat.GetNatGatewayId())
	w.put(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()), eni)
	own := &ec2v1.NatGatewayAddress{
		NetworkInterfaceId: eni.NetworkInterfaceId, PrivateIp: eni.PrivateIpAddress, IsPrimary: new(true), Status: new("succeeded"),
	}
	if elastic != nil {
		mapTo(w.cfg, elastic, eni)
		own.AllocationId = elastic.AllocationId
		own.PublicIp = elastic.PublicIp
		own.AssociationId = elastic.AssociationId
	}
	nat.NatGatewayAddresses = []*ec2v1.NatGatewayAddress{own}
	return nil
}

// DeleteNatGateway deletes a NAT gateway immediately. AWS keeps showing the gateway for an hour in the
// state "deleted", but clients that wait for that state also accept a missing gateway.
func (s *server) DeleteNatGateway(ctx context.Context, req *ec2v1.DeleteNatGatewayRequest) (*ec2v1.DeleteNatGatewayResponse, error) {
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*ec2v1.DeleteNatGatewayResponse], error) {
		w, r, err := openChild(s.cfg, v, c, ec2kind.NATGateway, req.GetNatGatewayId())
		if err != nil {
			return nil, err
		}
		w.drop(r.GetKey())
		for _, a := range r.GetNatGateway().GetNatGatewayAddresses() {
			w.drop(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, a.GetNetworkInterfaceId()).Proto())
			if elastic := v.Get(c.Key(statev1.Type_TYPE_ADDRESS, a.GetAllocationId())); elastic != nil {
				unmap(w.guarded(elastic).GetAddress())
			}
		}
		return service.NewDecision(w.done(), &ec2v1.DeleteNatGatewayResponse{NatGatewayId: req.NatGatewayId}), nil
	})
}

var natGatewayListing = listing[*ec2v1.NatGateway]{
	kind: ec2kind.NATGateway.ID, idsParameter: "natGatewayIds", id: (*ec2v1.NatGateway).GetNatGatewayId,
	filters: members[*ec2v1.NatGateway](
		"nat-gateway-id", "state", "subnet-id", "vpc-id",
	).withTags(),
	all: stored(statev1.Type_TYPE_NAT_GATEWAY, "", func(r *statev1.Record) *ec2v1.NatGateway {
		return showNATGateway(r.GetNatGateway())
	}),
}

// showNATGateway returns a copy of a stored gateway for a response. Terraform reads a gateway's subnet and addresses
// only if the response says that the gateway is zonal.
func showNATGateway(stored *ec2v1.NatGateway) *ec2v1.NatGateway {
	shown := proto.CloneOf(stored)
	shown.AvailabilityMode = new("zonal")
	return shown
}

func (s *server) DescribeNatGateways(
	ctx context.Context, req *ec2v1.DescribeNatGatewaysRequest,
) (*ec2v1.DescribeNatGatewaysResponse, error) {
	found, next, err := describe(ctx, s, natGatewayListing, req, req.GetNatGatewayIds())
	return &ec2v1.DescribeNatGatewaysResponse{NatGateways: found, NextToken: next}, err
}
