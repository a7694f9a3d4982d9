package ec2

import (
	"cmp"
	"context"
	"net/netip"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// CreateInstanceConnectEndpoint stores an EC2 Instance Connect endpoint with its network interface. The endpoint
// opens no tunnels.
func (s *server) CreateInstanceConnectEndpoint(
	ctx context.Context, req *ec2v1.CreateInstanceConnectEndpointRequest,
) (*ec2v1.CreateInstanceConnectEndpointResponse, error) {
	type response = ec2v1.CreateInstanceConnectEndpointResponse
	return create(ctx, s, req, ec2kind.InstanceConnectEndpoint, func(
		v *state.View, c service.Caller, tags []*ec2v1.Tag,
	) (*service.Decision[*response], error) {
		w, subnet, err := openSubnet(s.cfg, v, c, req.GetSubnetId())
		if err != nil {
			return nil, err
		}
		groups, err := w.groupsNamed(req.GetSecurityGroupIds())
		if err != nil {
			return nil, err
		}
		eni, err := w.newInterface(subnet, netip.Addr{}, groups, nil)
		if err != nil {
			return nil, err
		}
		id := s.cfg.NewEC2ID("eice")
		eni.Description = new("EC2 Instance Connect Endpoint " + id)
		eni.InterfaceType = new("ec2_instance_connect_endpoint")
		eni.RequesterManaged = new(true)
		endpoint := &ec2v1.InstanceConnectEndpoint{
			InstanceConnectEndpointId:  &id,
			InstanceConnectEndpointArn: new(partition.ARN("ec2", c.Region, c.Account, "instance-connect-endpoint/"+id)),
			OwnerId:                    new(c.Account),
			State:                      new("create-complete"),
			CreatedAt:                  new(service.FormatTimestamp(s.cfg.Now())),
			DnsName:                    new(id + ".ec2-instance-connect-endpoint." + c.Region + ".amazonaws.com"),
			VpcId:                      subnet.VpcId,
			SubnetId:                   subnet.SubnetId,
			AvailabilityZone:           subnet.AvailabilityZone,
			NetworkInterfaceIds:        []string{eni.GetNetworkInterfaceId()},
			PreserveClientIp:           new(req.GetPreserveClientIp()),
			IpAddressType:              new(cmp.Or(req.GetIpAddressType(), "ipv4")),
			Tags:                       tags,
		}
		for _, g := range groups {
			endpoint.SecurityGroupIds = append(endpoint.SecurityGroupIds, g.GetGroupId())
		}
		w.put(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()), eni)
		w.put(w.child(statev1.Type_TYPE_INSTANCE_CONNECT_ENDPOINT, id), endpoint)
		return service.NewDecision(w.done(), &response{InstanceConnectEndpoint: endpoint, ClientToken: req.ClientToken},
			"Instance Connect endpoints open no tunnels: `postern vpc exec INSTANCE` runs programs at an instance"), nil
	})
}

func (s *server) DeleteInstanceConnectEndpoint(
	ctx context.Context, req *ec2v1.DeleteInstanceConnectEndpointRequest,
) (*ec2v1.DeleteInstanceConnectEndpointResponse, error) {
	type response = ec2v1.DeleteInstanceConnectEndpointResponse
	return write(ctx, s, req, func(v *state.View, c service.Caller) (*service.Decision[*response], error) {
		w, r, err := openChild(s.cfg, v, c, ec2kind.InstanceConnectEndpoint, req.GetInstanceConnectEndpointId())
		if err != nil {
			return nil, err
		}
		endpoint := proto.CloneOf(r.GetInstanceConnectEndpoint())
		endpoint.State = new("delete-in-progress")
		w.drop(r.GetKey())
		for _, id := range endpoint.GetNetworkInterfaceIds() {
			w.dropInterface(id)
		}
		return service.NewDecision(w.done(), &response{InstanceConnectEndpoint: endpoint}), nil
	})
}

var connectEndpointListing = listing[*ec2v1.InstanceConnectEndpoint]{
	kind:         ec2kind.InstanceConnectEndpoint.ID,
	idsParameter: "instanceConnectEndpointIds",
	id:           (*ec2v1.InstanceConnectEndpoint).GetInstanceConnectEndpointId,
	filters:      members[*ec2v1.InstanceConnectEndpoint]("instance-connect-endpoint-id", "state", "subnet-id", "vpc-id").withTags(),
	all:          stored(statev1.Type_TYPE_INSTANCE_CONNECT_ENDPOINT, "", (*statev1.Record).GetInstanceConnectEndpoint),
}

func (s *server) DescribeInstanceConnectEndpoints(
	ctx context.Context, req *ec2v1.DescribeInstanceConnectEndpointsRequest,
) (*ec2v1.DescribeInstanceConnectEndpointsResponse, error) {
	found, next, err := describe(ctx, s, connectEndpointListing, req, req.GetInstanceConnectEndpointIds())
	return &ec2v1.DescribeInstanceConnectEndpointsResponse{InstanceConnectEndpoints: found, NextToken: next}, err
}
