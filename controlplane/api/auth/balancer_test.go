package auth

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/policy"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

func TestBalancerConditionKeys(t *testing.T) {
	type keys map[string][]string
	mappings := []*elbv2v1.SubnetMapping{{SubnetId: new("subnet-b")}}
	for _, c := range []struct {
		req  proto.Message
		want keys
	}{
		{
			&elbv2v1.CreateLoadBalancerRequest{Subnets: []string{"subnet-a"}, SecurityGroups: []string{"sg-a", "sg-b"}},
			keys{"Scheme": {"internet-facing"}, "Subnet": {"subnet-a"}, "SecurityGroup": {"sg-a", "sg-b"}},
		},
		{
			&elbv2v1.CreateLoadBalancerRequest{Scheme: new("internal"), SubnetMappings: mappings},
			keys{"Scheme": {"internal"}, "Subnet": {"subnet-b"}},
		},
		{&elbv2v1.SetSubnetsRequest{SubnetMappings: mappings}, keys{"Subnet": {"subnet-b"}}},
		{&elbv2v1.SetSecurityGroupsRequest{SecurityGroups: []string{"sg-a"}}, keys{"SecurityGroup": {"sg-a"}}},
		{&elbv2v1.CreateListenerRequest{Protocol: new("HTTP")}, keys{"ListenerProtocol": {"HTTP"}}},
		{
			&elbv2v1.CreateListenerRequest{Protocol: new("TLS")},
			keys{"ListenerProtocol": {"TLS"}, "SecurityPolicy": {"ELBSecurityPolicy-2016-08"}},
		},
		{&elbv2v1.ModifyListenerRequest{SslPolicy: new("p")}, keys{"SecurityPolicy": {"p"}}},
	} {
		got := &policy.Request{Action: "elasticloadbalancing:Any", Resource: []byte("*")}
		want := &policy.Request{Action: got.Action, Resource: got.Resource}
		lookup{}.describe(got, c.req)
		for key, values := range c.want {
			want.SetContext("elasticloadbalancing:"+key, values...)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%T: got %v, want %v", c.req, got, want)
		}
	}
}
