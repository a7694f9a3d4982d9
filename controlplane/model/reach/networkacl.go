package reach

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// LastEntry is the number of the entry that every network ACL ends with.
const LastEntry = 32767

// NewNetworkACL returns a new ACL. A VPC's default ACL initially allows everything, and any other ACL
// denies everything.
func NewNetworkACL(vpc *statev1.Vpc, id string) *ec2v1.NetworkAcl {
	main := id == vpc.GetDefaultNetworkAclId()
	acl := &ec2v1.NetworkAcl{NetworkAclId: &id, VpcId: vpc.GetVpc().VpcId, OwnerId: vpc.GetVpc().OwnerId, Default: &main}
	for _, egress := range []bool{true, false} {
		if main {
			acl.Entrys = append(acl.Entrys, anywhere(egress, 100, "allow"))
		}
		acl.Entrys = append(acl.Entrys, anywhere(egress, LastEntry, "deny"))
	}
	return acl
}

func anywhere(egress bool, number int32, action string) *ec2v1.NetworkAclEntry {
	return &ec2v1.NetworkAclEntry{
		CidrBlock: new("0.0.0.0/0"), Egress: &egress, Protocol: new("-1"), RuleAction: &action, RuleNumber: &number,
	}
}

// NetworkACLs returns the ACLs of a VPC, starting with the default ACL, with the associations of all
// subnets. The default ACL is not stored until it is changed. Subnets without a stored association belong
// to it.
func NetworkACLs(v *state.View, vpc *statev1.Record) []*ec2v1.NetworkAcl {
	k := state.KeyOf(vpc.GetKey())
	all := []*ec2v1.NetworkAcl{nil}
	named := map[string]bool{}
	for r := range v.List(statev1.Type_TYPE_NETWORK_ACL, k.Account, k.Region, k.ID+"/") {
		acl := proto.CloneOf(r.GetNetworkAcl())
		for _, a := range acl.GetAssociations() {
			named[a.GetSubnetId()] = true
		}
		if acl.GetDefault() {
			all[0] = acl
		} else {
			all = append(all, acl)
		}
	}
	if all[0] == nil {
		all[0] = NewNetworkACL(vpc.GetVpc(), vpc.GetVpc().GetDefaultNetworkAclId())
	}
	for r := range v.List(statev1.Type_TYPE_SUBNET, k.Account, k.Region, k.ID+"/") {
		if subnet := r.GetSubnet(); !named[subnet.GetSubnetId()] {
			all[0].Associations = append(all[0].Associations, &ec2v1.NetworkAclAssociation{
				NetworkAclAssociationId: new("aclassoc-" + strings.TrimPrefix(subnet.GetSubnetId(), "subnet-")),
				NetworkAclId:            all[0].NetworkAclId,
				SubnetId:                subnet.SubnetId,
			})
		}
	}
	return all
}

// aclOf returns the ACL that is associated with a subnet, or else the first ACL in the list.
func aclOf(acls []*ec2v1.NetworkAcl, subnet string) *ec2v1.NetworkAcl {
	for _, acl := range acls {
		if slices.ContainsFunc(acl.GetAssociations(), func(a *ec2v1.NetworkAclAssociation) bool { return a.GetSubnetId() == subnet }) {
			return acl
		}
	}
	return acls[0]
}
