package topology

import (
	"fmt"
	"slices"
	"strings"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Egress evaluates the egress rules of the source's security groups as AWS does, also in a lenient cluster.
func (n *Network) Egress(from, to End, port int32) Hop {
	hop := Hop{Kind: KindEgress, Subject: strings.Join(from.Groups, ","), Passes: true}
	if len(from.Groups) == 0 {
		hop.Detail = "the client has no security groups"
	} else if rule := n.allowingRule(from, to, port, true); rule != nil {
		hop.CIDR = rule.GetCidrIpv4() + rule.GetCidrIpv6()
		hop.Detail = describeRule(rule)
	} else if rule := unknownRule(from, port, true); rule != nil {
		hop = hop.byUnknownRule(rule)
	} else {
		hop.Passes = false
		hop.Detail = fmt.Sprintf("no rule allows TCP %d to %s: add an egress rule", port, to.addressText())
		hop.markUnknownIf(groupsMayAllow(from, port, true))
	}
	return hop
}

// Ingress evaluates the ingress rules of the destination's security groups.
func (n *Network) Ingress(from, to End, port int32) Hop {
	hop := Hop{Kind: KindIngress, Subject: strings.Join(to.Groups, ","), Passes: true}
	if len(to.Groups) == 0 && to.Kind == NetworkBalancer {
		hop.Detail = "there are no security groups"
	} else if rule := n.allowingRule(to, from, port, false); rule != nil {
		hop.CIDR = rule.GetCidrIpv4() + rule.GetCidrIpv6()
		hop.Detail = describeRule(rule)
	} else if rule := unknownRule(to, port, false); rule != nil {
		hop = hop.byUnknownRule(rule)
	} else {
		hop.Passes = false
		hop.Detail = fmt.Sprintf("no rule allows TCP %d from %s", port, from.addressText())
		hop.markUnknownIf(groupsMayAllow(to, port, false))
	}
	return hop
}

// allowingRule returns a rule of the security groups of at that allows a connection with other, or nil.
func (n *Network) allowingRule(at, other End, port int32, egress bool) *ec2v1.SecurityGroupRule {
	for _, id := range at.Groups {
		group := at.Rules[id]
		for _, rule := range group.GetRules() {
			if rule.GetIsEgress() != egress || !coversPort(rule, port) {
				continue
			}
			member := slices.Contains(other.Groups, rule.GetReferencedGroupInfo().GetGroupId())
			if slices.ContainsFunc(ruleRanges(group, rule), other.isInCIDR) || member && n.seesGroups(at, other, egress) {
				return rule
			}
		}
	}
	return nil
}

func ruleRanges(group *edgev1.GroupRules, rule *ec2v1.SecurityGroupRule) []string {
	if cidr := rule.GetCidrIpv4() + rule.GetCidrIpv6(); cidr != "" {
		return []string{cidr}
	}
	return group.GetPrefixLists()[rule.GetPrefixListId()].GetCidrs()
}

func coversPort(r *ec2v1.SecurityGroupRule, port int32) bool {
	switch r.GetIpProtocol() {
	case "-1":
		return true
	case "tcp", "6":
		return r.GetFromPort() <= port && port <= r.GetToPort()
	}
	return false
}

// seesGroups reports whether the rules in a VPC recognize the members of another VPC's security groups. That requires
// a peering connection within one region or, for ingress rules only, a transit gateway that supports references.
func (n *Network) seesGroups(at, other End, egress bool) bool {
	vpc, far := at.VPC, other.VPC
	if vpc.GetId() == far.GetId() {
		return true
	}
	for _, p := range vpc.GetPeerings() {
		if p.GetVpc() == far.GetId() && p.GetStatus() == active && vpc.GetRegion() == far.GetRegion() {
			return true
		}
	}
	// References do not cross a peering attachment, even if the two VPCs also share a gateway.
	if egress || n.crossesPeeredGateway(other, at.Address) {
		return false
	}
	return slices.ContainsFunc(vpc.GetGateways(), func(id string) bool {
		attachments := n.Gateway(id).GetAttachments()
		return attachments[vpc.GetId()].GetGroupReferences() && attachments[far.GetId()].GetGroupReferences()
	})
}

func describeRule(r *ec2v1.SecurityGroupRule) string {
	return fmt.Sprintf("%s of %s allows %s", r.GetSecurityGroupRuleId(), r.GetGroupId(),
		r.GetCidrIpv4()+r.GetCidrIpv6()+r.GetPrefixListId()+r.GetReferencedGroupInfo().GetGroupId())
}
