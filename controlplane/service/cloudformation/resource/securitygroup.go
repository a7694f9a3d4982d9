package resource

import (
	"strings"

	"github.com/posternhq/postern/controlplane/service/cloudformation/tree"
)

// permission returns a rule of a security group as EC2 takes it.
func permission(v any) []any {
	rule := tree.Map(v)
	for _, peer := range []struct{ member, names string }{
		{"IpRanges", "CidrIp"}, {"Ipv6Ranges", "CidrIpv6"}, {"PrefixListIds", "SourcePrefixListId=PrefixListId DestinationPrefixListId=PrefixListId"},
		{"UserIdGroupPairs", `SourceSecurityGroupId=GroupId DestinationSecurityGroupId=GroupId SourceSecurityGroupName=GroupName
			SourceSecurityGroupOwnerId=UserId`},
	} {
		if other := tree.Only(rule, strings.Fields(peer.names)...); len(other) > 0 {
			out := tree.Only(rule, "IpProtocol", "FromPort", "ToPort")
			out[peer.member] = []any{tree.Merged(other, tree.Only(rule, "Description"))}
			return []any{out}
		}
	}
	return nil
}

func createGroup(s *Step) {
	if s.make("CreateSecurityGroup", nil); s.err != nil {
		return
	}
	s.attributes["VpcId"] = s.values["VpcId"]
	if s.text("VpcId") == "" {
		s.attributes["VpcId"] = s.run("ec2.DescribeSecurityGroups", values{"GroupIds": s.physical}).Get("security_groups.0.vpc_id")
	}
}

func createRule(s *Step) {
	noun := s.noun()
	in := tree.Only(s.values, "GroupId", "GroupName")
	in["IpPermissions"] = permission(s.values)
	s.physical = s.run("ec2.Authorize"+noun, in).Get("security_group_rules.0.security_group_rule_id")
	s.attributes = values{"Id": s.physical}
}

// allEgress is the rule that each group begins with. Whatever rule a template gives the group takes its place.
var allEgress = values{"IpProtocol": "-1", "CidrIp": "0.0.0.0/0"}

func describeRule(s *Step) {
	in := tree.Only(s.values, "GroupId", "GroupName")
	in["IpPermissions"] = permission(s.values)
	s.run("ec2.UpdateSecurityGroupRuleDescriptions"+strings.TrimPrefix(s.noun(), "SecurityGroup"), in)
}

func removeRule(s *Step) {
	noun := s.noun()
	in := tree.Only(s.values, "GroupId", "GroupName")
	in["SecurityGroupRuleIds"] = s.physical
	s.run("ec2.Revoke"+noun, in)
}

// tookAllEgress is the attribute of a group or a rule with the operation in which it has revoked allEgress.
const tookAllEgress = "TookAllEgress"

// takeAllEgress revokes the first rule of a group, unless it is one that a template gives it.
func (s *Step) takeAllEgress(group string) (took bool) {
	filter := values{"Name": "group-id", "Values": []any{group}}
	found, _ := s.call("ec2.DescribeSecurityGroupRules", values{"Filters": []any{filter}}) // which AWS doesn't need the right for
	for _, rule := range found.List("security_group_rules") {
		if len(s.client.Properties(s.ctx, "AWS::EC2::SecurityGroupEgress", rule.Get("security_group_rule_id"), nil)) > 0 {
			return false
		}
	}
	took = true
	s.runBut("ec2.RevokeSecurityGroupEgress", values{"GroupId": group, "IpPermissions": permission(allEgress)}, func(err error) bool {
		took = false
		return IsNotFound(err)
	})
	return took
}

// giveAllEgress takes that back. Only a rollback may: otherwise the end of a rule would open its group.
func (s *Step) giveAllEgress(group string) {
	if s.attributes[tookAllEgress] != s.formerAttributes[tookAllEgress] {
		s.runBut("ec2.AuthorizeSecurityGroupEgress", values{"GroupId": group, "IpPermissions": permission(allEgress)}, isDuplicate)
	}
}

func beginGroup(s *Step) {
	if s.old["SecurityGroupEgress"] == nil && s.values["SecurityGroupEgress"] != nil && !s.restoring && !s.undoing && s.takeAllEgress(s.physical) {
		s.attributes[tookAllEgress] = s.operation.ID
	}
}

func finishGroup(s *Step) {
	if s.values["SecurityGroupEgress"] == nil && (s.restoring || s.undoing) {
		s.giveAllEgress(s.physical)
	}
}

func createEgress(s *Step) {
	group := s.client.Properties(s.ctx, "AWS::EC2::SecurityGroup", s.text("GroupId"), nil)
	took := len(group) > 0 && group["SecurityGroupEgress"] == nil && s.takeAllEgress(s.text("GroupId"))
	if createRule(s); took {
		s.attributes[tookAllEgress] = s.operation.ID
	}
	if err := s.err; err != nil { // without an id, nobody removes it
		s.err = nil
		s.giveAllEgress(s.text("GroupId"))
		s.err = err
	}
}

func removeEgress(s *Step) {
	if removeRule(s); s.operation.RollsBack() {
		s.giveAllEgress(s.text("GroupId"))
	}
}
