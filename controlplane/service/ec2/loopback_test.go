package ec2

import (
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// TestRealAddressesAreUnique checks that on a real network, where the address alone identifies an endpoint,
// no other VPC can take the address, even a VPC of another account.
func TestRealAddressesAreUnique(t *testing.T) {
	l := newLab(t)
	l.Cluster.Put(l.T, &statev1.Record{Key: state.SettingsKey().Proto(), Value: &statev1.Record_Settings{Settings: &statev1.Settings{Addresses: "as-is"}}})
	create := func(account, address string) (*ec2v1.VpcEndpoint, error) {
		ctx := servicetest.As(l.Context(), account, servicetest.Region)
		vpc, err := l.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.20.0.0/16")})
		id := servicetest.Must(t, vpc, err).GetVpc().GetVpcId()
		subnet, err := l.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: &id, CidrBlock: new("10.20.1.0/24"), AvailabilityZone: new("us-west-2a")})
		servicetest.Must(t, subnet, err)
		req := servicetest.EndpointRequest(id)
		req.PrivateDnsEnabled = new(false)
		req.SubnetConfigurations = []*ec2v1.SubnetConfiguration{{SubnetId: subnet.GetSubnet().SubnetId}}
		if address != "" {
			req.SubnetConfigurations[0].Ipv4 = &address
		}
		answer, err := l.CreateVpcEndpoint(ctx, req)
		return answer.GetVpcEndpoint(), err
	}
	first, err := create(servicetest.Account, "10.20.1.10")
	servicetest.Must(t, first, err)
	_, err = create("222222222222", "10.20.1.10")
	servicetest.WantCode(t, err, "InvalidIPAddress.InUse")
	l.DeleteEndpoint(first.GetVpcEndpointId())
	_, err = create("222222222222", "10.20.1.10")
	servicetest.Must(t, 0, err)
}
