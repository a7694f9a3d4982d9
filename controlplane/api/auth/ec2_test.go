package auth

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Tags are found for every resource type that supports tags, and for no other type.
func TestEC2Tags(t *testing.T) {
	w := newWorld(t)
	put := func(kind statev1.Type, id string, r *statev1.Record) {
		r.Key = &statev1.Key{Type: kind, Account: account, Region: "eu-west-1", Id: id}
		w.put(r)
	}
	tags := func(owner string) []*ec2v1.Tag { return []*ec2v1.Tag{{Key: new("owner"), Value: new(owner)}} }
	put(statev1.Type_TYPE_VPC, "vpc-0a", &statev1.Record{Value: &statev1.Record_Vpc{Vpc: &statev1.Vpc{Vpc: &ec2v1.Vpc{Tags: tags("vpc")}}}})
	put(statev1.Type_TYPE_SUBNET, "vpc-0a/subnet-0a", &statev1.Record{Value: &statev1.Record_Subnet{Subnet: &ec2v1.Subnet{Tags: tags("subnet")}}})
	put(statev1.Type_TYPE_NETWORK_INTERFACE, "vpc-0a/eni-0a", &statev1.Record{Value: &statev1.Record_NetworkInterface{NetworkInterface: &ec2v1.NetworkInterface{Tags: tags("interface")}}})
	put(statev1.Type_TYPE_VPC_ENDPOINT, "vpce-0a", &statev1.Record{Value: &statev1.Record_VpcEndpoint{VpcEndpoint: &statev1.VpcEndpoint{Endpoint: &ec2v1.VpcEndpoint{Tags: tags("endpoint")}}}})
	put(statev1.Type_TYPE_SECURITY_GROUP, "vpc-0a/sg-0a", &statev1.Record{Value: &statev1.Record_SecurityGroup{SecurityGroup: &statev1.SecurityGroup{
		Group: &ec2v1.SecurityGroup{Tags: tags("group")},
		Rules: []*ec2v1.SecurityGroupRule{{SecurityGroupRuleId: new("sgr-0a")}, {SecurityGroupRuleId: new("sgr-0b"), Tags: tags("rule")}},
	}}})
	where := lookup{Account: account, Region: "eu-west-1", View: w.store.View()}
	for _, c := range []struct{ kind, id, want string }{
		{"vpc", "vpc-0a", "vpc"},
		{"subnet", "subnet-0a", "subnet"},
		{"network-interface", "eni-0a", "interface"},
		{"vpc-endpoint", "vpce-0a", "endpoint"},
		{"security-group", "sg-0a", "group"},
		{"security-group-rule", "sgr-0a", ""},
		{"security-group-rule", "sgr-0b", "rule"},
		{"vpc", "vpc-0b", ""},
		{"vpc", "*", ""},
		{"route-table", "rtb-0a", ""},
		{"*", "", ""},
	} {
		var got string
		for _, tag := range where.ec2Tags(c.kind, c.id) {
			got = tag.GetValue()
		}
		if got != c.want {
			t.Errorf("%s/%s is tagged %q, want %q", c.kind, c.id, got, c.want)
		}
	}
}

// A caller who may not change a resource cannot change it through the IDs of its associations either.
func TestEC2ResourcesByAssociation(t *testing.T) {
	w := newWorld(t)
	put := func(kind statev1.Type, id string, r *statev1.Record) {
		r.Key = &statev1.Key{Type: kind, Account: account, Region: "eu-west-1", Id: id}
		w.put(r)
	}
	put(statev1.Type_TYPE_ROUTE_TABLE, "vpc-0a/rtb-0a", &statev1.Record{Value: &statev1.Record_RouteTable{RouteTable: &ec2v1.RouteTable{
		RouteTableId: new("rtb-0a"), Associations: []*ec2v1.RouteTableAssociation{{RouteTableAssociationId: new("rtbassoc-0b")}},
	}}})
	put(statev1.Type_TYPE_NETWORK_ACL, "vpc-0a/acl-0a", &statev1.Record{Value: &statev1.Record_NetworkAcl{NetworkAcl: &ec2v1.NetworkAcl{
		NetworkAclId: new("acl-0a"), Associations: []*ec2v1.NetworkAclAssociation{{NetworkAclAssociationId: new("aclassoc-0b"), SubnetId: new("subnet-0a")}},
	}}})
	put(statev1.Type_TYPE_ADDRESS, "eipalloc-0a", &statev1.Record{Value: &statev1.Record_Address{Address: &ec2v1.Address{
		AllocationId: new("eipalloc-0a"), AssociationId: new("eipassoc-0b"), PublicIp: new("198.18.0.1"),
	}}})
	where := lookup{Account: account, Region: "eu-west-1", View: w.store.View()}
	for _, c := range []struct {
		req  proto.Message
		want []string
	}{
		{&ec2v1.DisassociateRouteTableRequest{AssociationId: new("rtbassoc-0b")}, []string{"route-table/rtb-0a"}},
		{&ec2v1.ReplaceRouteTableAssociationRequest{AssociationId: new("rtbassoc-0c"), RouteTableId: new("rtb-0a")}, []string{"route-table/rtb-0a", "route-table/rtb-0c"}},
		{&ec2v1.ReplaceNetworkAclAssociationRequest{AssociationId: new("aclassoc-0b"), NetworkAclId: new("acl-0b")}, []string{"network-acl/acl-0a", "network-acl/acl-0b", "subnet/subnet-0a"}},
		{&ec2v1.ReplaceNetworkAclAssociationRequest{AssociationId: new("aclassoc-0c"), NetworkAclId: new("acl-0b")}, []string{"network-acl/acl-0b", "subnet/subnet-0c"}},
		{&ec2v1.DisassociateAddressRequest{AssociationId: new("eipassoc-0b")}, []string{"elastic-ip/eipalloc-0a"}},
		{&ec2v1.ReleaseAddressRequest{PublicIp: new("198.18.0.1")}, []string{"elastic-ip/eipalloc-0a"}},
		{&ec2v1.ReleaseAddressRequest{PublicIp: new("198.18.0.2")}, []string{"*"}},
	} {
		name := strings.TrimSuffix(string(c.req.ProtoReflect().Descriptor().Name()), "Request")
		var got []string
		for _, arn := range where.ec2Resources(name, c.req.ProtoReflect()) {
			got = append(got, strings.TrimPrefix(arn, "arn:aws:ec2:eu-west-1:"+account+":"))
		}
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%v: %q, want %q", c.req, got, c.want)
		}
	}
}
