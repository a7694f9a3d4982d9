package existing

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/reach"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type securityGroup struct {
	VpcId, GroupName, Description string
	// An omitted list is nil, and keeps the rules with which AWS creates a group.
	IpPermissions, IpPermissionsEgress []*ec2v1.IpPermission
	Tags                               []*ec2v1.Tag
}

func (d *securityGroup) comesWithVPC() bool { return d.GroupName == "default" }

func (d *securityGroup) create(l *loader, it *item) error {
	owner, err := l.enterVPC(it, d.VpcId)
	if err != nil {
		return err
	}
	if d.comesWithVPC() {
		err = requireSamePart(it, owner.GetDefaultSecurityGroupId())
	} else {
		// A name must not begin with "sg-".
		name := cmp.Or(d.GroupName, "existing-"+it.id)
		req := &ec2v1.CreateSecurityGroupRequest{VpcId: &d.VpcId, GroupName: &name, GroupDescription: new(cmp.Or(d.Description, name))}
		if it.isExported() {
			// The real name and description are stored below, without validation.
			req.GroupName = new("existing-" + it.id)
			req.GroupDescription = req.GroupName
		}
		_, err = l.ec2.CreateSecurityGroup(l.as(it.place, ids{"sg": {it.id}}), req)
	}
	if err != nil {
		return err
	}
	return l.finish(it, d.VpcId+"/"+it.id, d.Tags, func(r *statev1.Record) {
		group := r.GetSecurityGroup()
		group.Group.GroupName = cmp.Or(nonEmpty(d.GroupName), group.Group.GroupName)
		group.Group.GroupDescription = cmp.Or(nonEmpty(d.Description), group.Group.GroupDescription)
		group.Rules = slices.DeleteFunc(group.Rules, func(rule *ec2v1.SecurityGroupRule) bool {
			return rule.GetIsEgress() && d.IpPermissionsEgress != nil || !rule.GetIsEgress() && d.IpPermissions != nil
		})
	})
}

func (d *securityGroup) link(l *loader, it *item) error {
	for _, permission := range slices.Concat(d.IpPermissions, d.IpPermissionsEgress) {
		for _, list := range permission.GetPrefixListIds() {
			list.PrefixListId = new(l.prefixListID(it.place, list.GetPrefixListId()))
		}
	}
	if err := d.addRules(l, it, false, d.IpPermissions); err != nil {
		return err
	}
	return d.addRules(l, it, true, d.IpPermissionsEgress)
}

func (d *securityGroup) addRules(l *loader, it *item, egress bool, all []*ec2v1.IpPermission) error {
	if len(all) == 0 {
		return nil
	}
	if err := l.authorize(it, egress, all...); err == nil || !it.isExported() {
		return err
	}
	for _, rule := range singleRules(all) {
		err := l.authorize(it, egress, rule)
		if err == nil || apierr.FromGRPC(err).Code == "InvalidPermission.Duplicate" {
			continue
		}
		l.remark(it, "was loaded without a rule: %s", messageOf(err))
		if len(rule.GetIpv6Ranges()) > 0 || !slices.Contains([]string{"-1", "6", "tcp"}, rule.GetIpProtocol()) {
			// Connections use TCP over IPv4.
			continue
		}
		if err := l.addUnknownRule(it.place, d.VpcId, it.id, egress, "a rule of "+it.id+" could not be loaded"); err != nil {
			return err
		}
	}
	return nil
}

// singleRules returns one permission for each source, without its description.
func singleRules(all []*ec2v1.IpPermission) (rules []*ec2v1.IpPermission) {
	for _, p := range all {
		add := func() *ec2v1.IpPermission {
			rules = append(rules, &ec2v1.IpPermission{IpProtocol: p.IpProtocol, FromPort: p.FromPort, ToPort: p.ToPort})
			return rules[len(rules)-1]
		}
		for _, r := range p.GetIpRanges() {
			add().IpRanges = []*ec2v1.IpRange{{CidrIp: r.CidrIp}}
		}
		for _, r := range p.GetIpv6Ranges() {
			add().Ipv6Ranges = []*ec2v1.Ipv6Range{{CidrIpv6: r.CidrIpv6}}
		}
		for _, list := range p.GetPrefixListIds() {
			add().PrefixListIds = []*ec2v1.PrefixListId{{PrefixListId: list.PrefixListId}}
		}
		for _, pair := range p.GetUserIdGroupPairs() {
			add().UserIdGroupPairs = []*ec2v1.UserIdGroupPair{{GroupId: pair.GroupId, UserId: pair.UserId}}
		}
	}
	return rules
}

func (l *loader) authorize(group *item, egress bool, rules ...*ec2v1.IpPermission) (err error) {
	ctx := l.as(group.place, nil)
	if egress {
		_, err = l.ec2.AuthorizeSecurityGroupEgress(ctx, &ec2v1.AuthorizeSecurityGroupEgressRequest{GroupId: &group.id, IpPermissions: rules})
	} else {
		_, err = l.ec2.AuthorizeSecurityGroupIngress(ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{GroupId: &group.id, IpPermissions: rules})
	}
	return err
}

type networkACL struct {
	VpcId        string
	IsDefault    bool
	Associations []*ec2v1.NetworkAclAssociation
	// An omitted list is nil, and keeps the entries with which AWS creates an ACL.
	Entries []*ec2v1.NetworkAclEntry
	Tags    []*ec2v1.Tag
}

func (d *networkACL) comesWithVPC() bool { return d.IsDefault }

func (d *networkACL) create(l *loader, it *item) error {
	owner, err := l.enterVPC(it, d.VpcId)
	if err != nil {
		return err
	}
	recordID := d.VpcId + "/" + it.id
	if !d.IsDefault {
		_, err = l.ec2.CreateNetworkAcl(l.as(it.place, ids{"acl": {it.id}}), &ec2v1.CreateNetworkAclRequest{VpcId: &d.VpcId})
	} else if err = requireSamePart(it, owner.GetDefaultNetworkAclId()); err == nil {
		err = l.put(it.place.key(statev1.Type_TYPE_NETWORK_ACL, recordID), reach.NewNetworkACL(owner, it.id))
	}
	if err != nil {
		return err
	}
	return l.finish(it, recordID, d.Tags, func(r *statev1.Record) {
		acl := r.GetNetworkAcl()
		acl.Entrys = slices.DeleteFunc(acl.Entrys, func(e *ec2v1.NetworkAclEntry) bool { return d.Entries != nil && !isFinalEntry(e) })
	})
}

// isFinalEntry reports whether an entry is one with which every ACL ends, for IPv4 or for IPv6.
func isFinalEntry(e *ec2v1.NetworkAclEntry) bool {
	return e.GetRuleNumber() == reach.LastEntry || e.GetRuleNumber() == reach.LastEntry+1
}

func (d *networkACL) link(l *loader, it *item) error {
	for _, e := range d.Entries {
		if isFinalEntry(e) {
			continue
		}
		if err := l.tolerate(it, d.addEntry(l, it, e)); err != nil {
			return err
		}
	}
	for _, a := range d.Associations {
		if d.IsDefault || !l.hasSubnet(it.place, d.VpcId, a.GetSubnetId()) {
			continue
		}
		req := &ec2v1.ReplaceNetworkAclAssociationRequest{NetworkAclId: &it.id}
		req.AssociationId = new(l.aclAssociation(it.place, d.VpcId, a.GetSubnetId()))
		given := ids{"aclassoc": {a.GetNetworkAclAssociationId()}}
		if _, err := l.ec2.ReplaceNetworkAclAssociation(l.as(it.place, given), req); err != nil {
			return err
		}
	}
	return nil
}

func (d *networkACL) addEntry(l *loader, it *item, e *ec2v1.NetworkAclEntry) error {
	_, err := l.ec2.CreateNetworkAclEntry(l.as(it.place, nil), entryRequest(it.id, e))
	_, notNumeric := strconv.Atoi(e.GetProtocol())
	isClear := notNumeric == nil && e.RuleNumber != nil && isRange(e.GetCidrBlock()+e.GetIpv6CidrBlock()) &&
		(e.GetRuleAction() == "allow" || e.GetRuleAction() == "deny") && (e.GetProtocol() != "6" || e.PortRange != nil)
	if err == nil || !it.isExported() || !isClear {
		return err
	}
	return l.edit(it.place.key(statev1.Type_TYPE_NETWORK_ACL, d.VpcId+"/"+it.id), func(r *statev1.Record) {
		r.GetNetworkAcl().Entrys = append(r.GetNetworkAcl().Entrys, e)
	})
}

// aclAssociation returns the ID of a subnet's current association with a network ACL.
func (l *loader) aclAssociation(at Place, vpcID, subnetID string) string {
	for _, acl := range reach.NetworkACLs(l.view, l.view.Get(at.key(statev1.Type_TYPE_VPC, vpcID))) {
		for _, a := range acl.GetAssociations() {
			if a.GetSubnetId() == subnetID {
				return a.GetNetworkAclAssociationId()
			}
		}
	}
	return ""
}

func entryRequest(acl string, e *ec2v1.NetworkAclEntry) *ec2v1.CreateNetworkAclEntryRequest {
	req := &ec2v1.CreateNetworkAclEntryRequest{
		NetworkAclId:  &acl,
		RuleNumber:    e.RuleNumber,
		Protocol:      e.Protocol,
		RuleAction:    e.RuleAction,
		Egress:        new(e.GetEgress()),
		CidrBlock:     e.CidrBlock,
		Ipv6CidrBlock: e.Ipv6CidrBlock,
		PortRange:     e.PortRange,
	}
	if icmpType, err := strconv.ParseInt(e.GetIcmpTypeCode().GetType(), 10, 32); err == nil {
		req.IcmpTypeCode = &ec2v1.IcmpTypeCodeRequest{Type: new(int32(icmpType)), Code: e.GetIcmpTypeCode().Code}
	}
	return req
}
