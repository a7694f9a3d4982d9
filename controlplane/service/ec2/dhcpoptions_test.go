package ec2

import (
	"testing"

	"google.golang.org/protobuf/proto"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestDhcpOptions(t *testing.T) {
	l := newLab(t)
	create := func(key string, values ...string) (*ec2v1.CreateDhcpOptionsResponse, error) {
		return l.CreateDhcpOptions(l.Ctx(), &ec2v1.CreateDhcpOptionsRequest{DhcpConfigurations: []*ec2v1.NewDhcpConfiguration{{Key: &key, Values: values}}})
	}
	for _, c := range [][]string{{"colour", "red"}, {"ntp-servers", "x"}, {"domain-name"}, {"netbios-node-type", "3"}, {"domain-name-servers", "1.1.1.1", "1.1.1.2", "1.1.1.3", "1.1.1.4", "1.1.1.5"}} {
		_, err := create(c[0], c[1:]...)
		servicetest.WantCode(t, err, "InvalidParameterValue")
	}
	made, err := create("domain-name-servers", amazonDNS)
	id := servicetest.Must(t, made, err).GetDhcpOptions().GetDhcpOptionsId()
	vpc := l.VPC("10.1.0.0/16")
	associate := func(id string) error {
		_, err := l.AssociateDhcpOptions(l.Ctx(), &ec2v1.AssociateDhcpOptionsRequest{VpcId: vpc.VpcId, DhcpOptionsId: &id})
		return err
	}
	remove := func(id string) error {
		_, err := l.DeleteDhcpOptions(l.Ctx(), &ec2v1.DeleteDhcpOptionsRequest{DhcpOptionsId: &id})
		return err
	}
	servicetest.Must(t, 0, associate(id))
	servicetest.WantCode(t, remove(id), "DependencyViolation", "The dhcpOptions '"+id+"' has dependencies and cannot be deleted.")
	servicetest.Must(t, 0, associate("default"))
	vpcs, err := l.DescribeVpcs(l.Ctx(), &ec2v1.DescribeVpcsRequest{VpcIds: []string{vpc.GetVpcId()}})
	if got := servicetest.Must(t, vpcs, err).GetVpcs()[0].GetDhcpOptionsId(); got != "default" {
		t.Errorf("options of the VPC: %s", got)
	}
	servicetest.Must(t, 0, remove(id))
	servicetest.WantCode(t, remove(id), "InvalidDhcpOptionID.NotFound")
	servicetest.WantCode(t, associate(id), "InvalidDhcpOptionID.NotFound")

	// The default set has no record until it is tagged, and is otherwise unchanged by tagging.
	def := vpc.GetDhcpOptionsId()
	describe := func() *ec2v1.DhcpOptions {
		answer, err := l.DescribeDhcpOptions(l.Ctx(), &ec2v1.DescribeDhcpOptionsRequest{DhcpOptionsIds: []string{def}})
		return servicetest.Must(t, answer, err).GetDhcpOptions()[0]
	}
	before := describe()
	tags := []*ec2v1.Tag{{Key: new("k"), Value: new("v")}}
	_, err = l.CreateTags(l.Ctx(), &ec2v1.CreateTagsRequest{ResourceIds: []string{def}, Tags: tags})
	servicetest.Must(t, 0, err)
	after := describe()
	if len(after.GetTags()) != 1 {
		t.Errorf("tags %v", after.GetTags())
	}
	// Clone the message, because it belongs to the state.
	after = proto.CloneOf(after)
	after.Tags = nil
	if diff := servicetest.Diff(before, after); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
	servicetest.WantCode(t, remove(def), "OperationNotPermitted")
}
