package existing

import (
	"cmp"
	"errors"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/vpc/topology"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// This file marks the parts of a network that the files do not show, so that they decide no hop.

func incomplete(reason string) []*ec2v1.Tag {
	return []*ec2v1.Tag{{Key: new(topology.IncompleteTag), Value: &reason}}
}

// markIncomplete marks a loaded network ACL or route table.
func (l *loader) markIncomplete(it *item, reason string) error {
	return l.edit(it.place.key(it.kind.ec2.Record, vpcOf(it.value)+"/"+it.id), func(r *statev1.Record) {
		if tags := it.kind.ec2.Tags(r, it.id); topology.Incompleteness(*tags) == nil {
			*tags = append(*tags, incomplete(reason)...)
		}
	})
}

// addUnknownRule gives a security group a rule that may allow anything in one direction.
func (l *loader) addUnknownRule(at Place, vpcID, groupID string, egress bool, reason string) error {
	return l.edit(at.key(statev1.Type_TYPE_SECURITY_GROUP, vpcID+"/"+groupID), func(r *statev1.Record) {
		group := r.GetSecurityGroup()
		group.Rules = append(group.Rules, &ec2v1.SecurityGroupRule{
			SecurityGroupRuleId: new(l.cfg.NewEC2ID("sgr")),
			GroupId:             &groupID,
			GroupOwnerId:        &at.Account,
			IsEgress:            &egress,
			IpProtocol:          new("-1"),
			CidrIpv4:            new(placeholder.CIDR),
			Tags:                incomplete(reason),
		})
	})
}

// addUnknownGroup creates a security group of which only the ID is known.
func (l *loader) addUnknownGroup(at Place, vpcID, id string) error {
	group := &securityGroup{VpcId: vpcID}
	if err := group.create(l, &item{kind: securityGroups, id: id}); err != nil {
		return err
	}
	return l.forgetRules(at, vpcID, id, "no file describes the rules of "+id)
}

// forgetRules replaces the rules with which a group was created by unknown ones.
func (l *loader) forgetRules(at Place, vpcID, id, reason string) error {
	key := at.key(statev1.Type_TYPE_SECURITY_GROUP, vpcID+"/"+id)
	if err := l.edit(key, func(r *statev1.Record) { r.GetSecurityGroup().Rules = nil }); err != nil {
		return err
	}
	return errors.Join(l.addUnknownRule(at, vpcID, id, false, reason), l.addUnknownRule(at, vpcID, id, true, reason))
}

// markMissingParts marks the defaults of a new VPC that stand in for resources which its export should have contained.
func (l *loader) markMissingParts(vpc *item) error {
	own := l.view.Get(vpc.place.key(statev1.Type_TYPE_VPC, vpc.id)).GetVpc()
	if reason := l.whyCut(securityGroups, vpc); reason != "" && l.vpcParts[vpc.id]["sg"] == nil {
		if err := l.forgetRules(vpc.place, vpc.id, own.GetDefaultSecurityGroupId(), reason); err != nil {
			return err
		}
	}
	return errors.Join(l.markMissingTables(vpc, own), l.markMissingACLs(vpc, own))
}

// whyExpected returns a reason if the files should describe all resources of a kind in a VPC, and otherwise "".
func (l *loader) whyExpected(k *kind, vpc *item) string {
	isExported := slices.ContainsFunc(l.items[k], func(it *item) bool {
		return it.isExported() && (vpcOf(it.value) == vpc.id || vpc.isExported() && it.place == vpc.place)
	})
	if !isExported {
		return l.whyCut(k, vpc)
	}
	return cmp.Or(l.whyCut(k, vpc), "the export lacks the subnet's "+k.noun)
}

// markMissingTables marks the main route table, which a subnet gets if its own table is missing.
func (l *loader) markMissingTables(vpc *item, own *statev1.Vpc) error {
	id := own.GetMainRouteTableId()
	if main := l.byID[routeTables][id]; l.created[main] {
		if reason := l.whyCut(routeTables, vpc); reason != "" {
			return l.markIncomplete(main, reason)
		}
		return nil
	}
	reason := l.whyExpected(routeTables, vpc)
	if reason == "" {
		return nil
	}
	table := reach.NewRouteTable(own, id)
	table.Tags = incomplete(reason)
	return l.put(vpc.place.key(statev1.Type_TYPE_ROUTE_TABLE, vpc.id+"/"+id), table)
}

// markMissingACLs gives an unknown ACL to the subnets that no ACL names. AWS prints an association for every subnet.
func (l *loader) markMissingACLs(vpc *item, own *statev1.Vpc) error {
	reason := l.whyExpected(networkACLs, vpc)
	main := described[networkACL](l, networkACLs, own.GetDefaultNetworkAclId())
	isImplicit := main != nil && main.Associations == nil && l.whyCut(networkACLs, vpc) == ""
	if reason == "" || isImplicit {
		return nil
	}
	acl := reach.NewNetworkACL(own, own.GetDefaultNetworkAclId())
	acl.Tags = incomplete(reason)
	if main != nil {
		acl.NetworkAclId = new(l.cfg.NewEC2ID("acl"))
		acl.Default = new(false)
		loadedDefault := reach.NetworkACLs(l.view, l.view.Get(vpc.place.key(statev1.Type_TYPE_VPC, vpc.id)))[0]
		for _, a := range loadedDefault.GetAssociations() {
			if !slices.ContainsFunc(main.Associations, func(b *ec2v1.NetworkAclAssociation) bool { return a.GetSubnetId() == b.GetSubnetId() }) {
				a.NetworkAclId = acl.NetworkAclId
				acl.Associations = append(acl.Associations, a)
			}
		}
		if len(acl.Associations) == 0 {
			return nil
		}
	}
	return l.put(vpc.place.key(statev1.Type_TYPE_NETWORK_ACL, vpc.id+"/"+acl.GetNetworkAclId()), acl)
}
