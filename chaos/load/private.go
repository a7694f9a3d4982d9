package load

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// privateAPI is a PRIVATE API behind an endpoint, with a client in its VPC. All edges share
// the address of the endpoint.
type privateAPI struct {
	api        string
	vpc        string
	endpoint   string
	clientAddr netip.Addr
	// eni is the address of the endpoint's network interface, as bound on this machine. It is invalid if
	// the endpoint has no network interface in an availability zone with an edge.
	eni netip.Addr
}

// host returns the API's host name in the VPC.
func (p *privateAPI) host() string { return apiHost(p.api) }

// PrivatePath returns the IDs of the VPC and of the endpoint through which the load calls its private API.
func (l *Load) PrivatePath() (vpc, endpoint string) { return l.private.vpc, l.private.endpoint }

// HasEdge reports whether one of the members is an edge that serves an availability zone.
func HasEdge(members []Member, zone string) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.Public != "" && partition.Covers(m.AZs, zone) })
}

// createEndpointAndClient creates the endpoint and the client. It avoids availability zones without an edge, because
// requests to such a zone fail without any fault.
func (p *privateAPI) createEndpointAndClient(ctx context.Context, l *Load, node Member) error {
	members := l.cfg.Members()
	conn, err := l.cfg.Transport.Dial(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	ec2 := ec2v1.NewEC2Client(conn)
	// This call also creates the default VPC.
	subnets, err := ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{})
	if err != nil {
		return err
	}
	if len(subnets.GetSubnets()) == 0 {
		return errors.New("the default VPC has no subnet")
	}
	served := slices.IndexFunc(subnets.GetSubnets(), func(s *ec2v1.Subnet) bool { return HasEdge(members, s.GetAvailabilityZone()) })
	subnet := subnets.GetSubnets()[max(served, 0)]
	endpoint, err := ensureEndpoint(ctx, ec2, subnet)
	if err != nil {
		return err
	}
	p.vpc = subnet.GetVpcId()
	p.endpoint = endpoint.GetVpcEndpointId()
	client, err := adminv1.NewAdminClient(conn).EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: subnet.GetVpcId()})
	if err != nil {
		return err
	}
	if p.clientAddr, err = netip.ParseAddr(client.GetBindAddress()); err != nil {
		return err
	}
	described, err := ec2.DescribeNetworkInterfaces(ctx, &ec2v1.DescribeNetworkInterfacesRequest{
		NetworkInterfaceIds: endpoint.GetNetworkInterfaceIds(),
	})
	if err != nil {
		return err
	}
	served = slices.IndexFunc(described.GetNetworkInterfaces(), func(eni *ec2v1.NetworkInterface) bool {
		return slices.Contains(endpoint.GetNetworkInterfaceIds(), eni.GetNetworkInterfaceId()) &&
			HasEdge(members, eni.GetAvailabilityZone())
	})
	if served < 0 {
		return nil
	}
	vpc, err := netip.ParseAddr(described.GetNetworkInterfaces()[served].GetPrivateIpAddress())
	if err != nil {
		return err
	}
	// Translate the network interface's VPC address to its loopback address 127.N.x.y. N identifies the VPC
	// and is taken from the client's bind address, and x.y are the last two bytes of the VPC address.
	low, high := vpc.As4(), p.clientAddr.As4()
	p.eni = netip.AddrFrom4([4]byte{127, high[1], low[2], low[3]})
	return nil
}

// ensureEndpoint returns the endpoint that provides private DNS for APIs in a subnet. A VPC can have only one,
// which an earlier load may have created.
func ensureEndpoint(ctx context.Context, ec2 ec2v1.EC2Client, subnet *ec2v1.Subnet) (*ec2v1.VpcEndpoint, error) {
	service := "com.amazonaws." + region + ".execute-api"
	all, err := ec2.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{})
	if err != nil {
		return nil, err
	}
	for _, e := range all.GetVpcEndpoints() {
		if e.GetServiceName() == service && e.GetVpcId() == subnet.GetVpcId() && e.GetPrivateDnsEnabled() {
			return e, nil
		}
	}
	made, err := ec2.CreateVpcEndpoint(ctx, &ec2v1.CreateVpcEndpointRequest{
		VpcEndpointType: proto.String("Interface"), VpcId: subnet.VpcId, SubnetIds: []string{subnet.GetSubnetId()},
		ServiceName: &service, PrivateDnsEnabled: proto.Bool(true),
	})
	return made.GetVpcEndpoint(), err
}
