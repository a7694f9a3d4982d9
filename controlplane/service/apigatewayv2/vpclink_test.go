package apigatewayv2

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestLinkHasOneInterfacePerSubnetOfOneVPC(t *testing.T) {
	cluster := servicetest.NewCluster()
	caller := service.Caller{Account: servicetest.Account, Region: servicetest.Region}
	for id, vpc := range map[string]string{"a": "vpc-1", "b": "vpc-1", "c": "vpc-2"} {
		key := caller.Key(statev1.Type_TYPE_SUBNET, vpc+"/"+id)
		cluster.Put(t, state.NewRecord(key, &ec2v1.Subnet{SubnetId: &id, VpcId: &vpc}))
	}
	plan := func(subnets string) (service.InterfacePlan, error) {
		req := &apigatewayv2v1.CreateVpcLinkRequest{SubnetIds: strings.Fields(subnets)}
		return planOf(cluster.StaleView(), caller, req)
	}
	if got, err := plan("b a b"); err != nil || got.VPC != "vpc-1" || len(got.Add) != 2 {
		t.Errorf("plan with a repeated subnet: got %+v, %v; want two interfaces in vpc-1", got, err)
	}
	for _, c := range []struct {
		subnets, want string
	}{
		{"", "1 to 10 subnets"},
		{strings.Repeat("a ", 11), "1 to 10 subnets"},
		{"a c", "same VPC"},
		{"a x", "x does not exist"},
	} {
		if _, err := plan(c.subnets); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("plan for the subnets %q: got %v, want an error with %q", c.subnets, err, c.want)
		}
	}
}
