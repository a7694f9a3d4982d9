package ec2

import (
	"fmt"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// acl returns an ACL as DescribeNetworkAcls shows it, found by one filter.
func (l *lab) acl(filter, value string) *ec2v1.NetworkAcl {
	l.Helper()
	answer, err := l.DescribeNetworkAcls(l.Ctx(), &ec2v1.DescribeNetworkAclsRequest{Filters: []*ec2v1.Filter{{Name: &filter, Values: []string{value}}}})
	acls := servicetest.Must(l, answer, err).GetNetworkAcls()
	if len(acls) != 1 {
		l.Fatalf("%d ACLs with %s %s", len(acls), filter, value)
	}
	return acls[0]
}

func entriesOf(acl *ec2v1.NetworkAcl) string {
	var all []string
	for _, e := range acl.GetEntrys() {
		text := fmt.Sprintf("%d %s %s %s", e.GetRuleNumber(), e.GetRuleAction(), e.GetProtocol(), e.GetCidrBlock()+e.GetIpv6CidrBlock())
		if e.GetEgress() {
			text = "out " + text
		}
		if p := e.GetPortRange(); p != nil {
			text += fmt.Sprintf(" %d-%d", p.GetFrom(), p.GetTo())
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestNetworkAclAssociations(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	a, b := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId(), l.Subnet(vpc, "10.1.1.0/24", "us-west-2b").GetSubnetId()
	def := l.acl("association.subnet-id", a)
	if !def.GetDefault() || len(def.GetAssociations()) != 2 {
		t.Fatalf("default ACL %v", def)
	}
	made, err := l.CreateNetworkAcl(l.Ctx(), &ec2v1.CreateNetworkAclRequest{VpcId: &vpc})
	own := servicetest.Must(t, made, err).GetNetworkAcl().GetNetworkAclId()
	move := func(subnet, to string) error {
		old := ""
		for _, as := range l.acl("association.subnet-id", subnet).GetAssociations() {
			if as.GetSubnetId() == subnet {
				old = as.GetNetworkAclAssociationId()
			}
		}
		answer, err := l.ReplaceNetworkAclAssociation(l.Ctx(), &ec2v1.ReplaceNetworkAclAssociationRequest{AssociationId: &old, NetworkAclId: &to})
		if err == nil && (answer.GetNewAssociationId() == old || l.acl("association.association-id", answer.GetNewAssociationId()).GetNetworkAclId() != to) {
			t.Errorf("the new association %s is not one of %s", answer.GetNewAssociationId(), to)
		}
		return err
	}
	remove := func(id string) error {
		_, err := l.DeleteNetworkAcl(l.Ctx(), &ec2v1.DeleteNetworkAclRequest{NetworkAclId: &id})
		return err
	}
	servicetest.Must(t, 0, move(a, own))
	servicetest.Must(t, 0, move(b, own))
	servicetest.WantCode(t, remove(own), "DependencyViolation", "The networkAcl '"+own+"' has dependencies and cannot be deleted.")
	servicetest.Must(t, 0, move(a, def.GetNetworkAclId()))
	elsewhere := l.acl("vpc-id", l.VPC("10.2.0.0/16").GetVpcId()).GetNetworkAclId()
	servicetest.WantCode(t, move(a, elsewhere), "InvalidParameterValue")
	_, err = l.ReplaceNetworkAclAssociation(l.Ctx(), &ec2v1.ReplaceNetworkAclAssociationRequest{AssociationId: new("aclassoc-00000000"), NetworkAclId: &own})
	servicetest.WantCode(t, err, "InvalidAssociationID.NotFound", "The association ID 'aclassoc-00000000' does not exist")

	// A deleted subnet leaves no association behind. A user-created ACL prevents the deletion of its VPC.
	for _, s := range []string{a, b} {
		_, err = l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: &s})
		servicetest.Must(t, 0, err)
	}
	_, err = l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc})
	servicetest.WantCode(t, err, "DependencyViolation")
	servicetest.WantCode(t, remove(def.GetNetworkAclId()), "InvalidParameterValue")
	servicetest.Must(t, 0, remove(own))
	_, err = l.DeleteVpc(l.Ctx(), &ec2v1.DeleteVpcRequest{VpcId: &vpc})
	servicetest.Must(t, 0, err)
	for r := range l.View().All(statev1.Type_TYPE_NETWORK_ACL) {
		t.Errorf("%v is left", r)
	}
}

func TestNetworkAclEntries(t *testing.T) {
	l := newLab(t)
	vpc := l.VPC("10.1.0.0/16").GetVpcId()
	id := l.acl("vpc-id", vpc).NetworkAclId
	const before = "out 100 allow -1 0.0.0.0/0, out 32767 deny -1 0.0.0.0/0, 100 allow -1 0.0.0.0/0, 32767 deny -1 0.0.0.0/0"
	if got := entriesOf(l.acl("vpc-id", vpc)); got != before {
		t.Errorf("default ACL %q", got)
	}
	https := func(change func(*ec2v1.CreateNetworkAclEntryRequest)) error {
		r := &ec2v1.CreateNetworkAclEntryRequest{
			NetworkAclId: id, RuleNumber: new(int32(90)), Protocol: new("tcp"), RuleAction: new("deny"), Egress: new(false), CidrBlock: new("10.1.2.3/24"),
			PortRange: &ec2v1.PortRange{From: new(int32(443)), To: new(int32(443))},
		}
		change(r)
		_, err := l.CreateNetworkAclEntry(l.Ctx(), r)
		return err
	}
	servicetest.Must(t, 0, https(func(*ec2v1.CreateNetworkAclEntryRequest) {}))
	servicetest.WantCode(t, https(func(*ec2v1.CreateNetworkAclEntryRequest) {}), "NetworkAclEntryAlreadyExists", "The network acl entry identified by 90 already exists.")
	for name, change := range map[string]func(*ec2v1.CreateNetworkAclEntryRequest){
		"last number": func(r *ec2v1.CreateNetworkAclEntryRequest) { r.RuleNumber = new(int32(32767)) },
		"protocol":    func(r *ec2v1.CreateNetworkAclEntryRequest) { r.Protocol = new("smtp") },
		"action":      func(r *ec2v1.CreateNetworkAclEntryRequest) { r.RuleAction = new("drop") },
		"range":       func(r *ec2v1.CreateNetworkAclEntryRequest) { r.CidrBlock = new("10.1.2.3/99") },
		"ports":       func(r *ec2v1.CreateNetworkAclEntryRequest) { r.PortRange.From = new(int32(444)) },
	} {
		t.Run(name, func(t *testing.T) { servicetest.WantCode(t, https(change), "InvalidParameterValue") })
	}
	_, err := l.ReplaceNetworkAclEntry(l.Ctx(), &ec2v1.ReplaceNetworkAclEntryRequest{
		NetworkAclId: id, RuleNumber: new(int32(100)), Protocol: new("-1"), RuleAction: new("allow"), Egress: new(true), CidrBlock: new("10.0.0.0/8"),
	})
	servicetest.Must(t, 0, err)
	const after = "out 100 allow -1 10.0.0.0/8, out 32767 deny -1 0.0.0.0/0, 90 deny 6 10.1.2.0/24 443-443, 100 allow -1 0.0.0.0/0, 32767 deny -1 0.0.0.0/0"
	if got := entriesOf(l.acl("vpc-id", vpc)); got != after {
		t.Errorf("changed ACL %q, want %q", got, after)
	}
	remove := func(number int32) error {
		_, err := l.DeleteNetworkAclEntry(l.Ctx(), &ec2v1.DeleteNetworkAclEntryRequest{NetworkAclId: id, RuleNumber: &number, Egress: new(false)})
		return err
	}
	servicetest.Must(t, 0, remove(90))
	servicetest.WantCode(t, remove(90), "InvalidNetworkAclEntry.NotFound")
	servicetest.WantCode(t, remove(32767), "InvalidParameterValue")
}
