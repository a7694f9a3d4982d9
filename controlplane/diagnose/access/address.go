package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A trace sends from one address of a subnet. This file finds out when the other addresses may have other results.

var ipv4Range = pattern.Lazy(`\d+\.\d+\.\d+\.\d+(/\d+)?`)

// addressClass returns a text that is equal for clients whose ranges a policy cannot tell apart. The policy is in lower case.
func addressClass(ranges []string, policyText string) string {
	exact := fmt.Sprint(ranges)
	// A pattern, a variable or an escape sequence can stand for any address.
	hasHiddenRange := func(text string) bool { return strings.Contains(policyText, text) }
	if slices.ContainsFunc([]string{"like", "${", `\u`, "::ffff"}, hasHiddenRange) {
		return exact
	}
	class := ""
	for _, text := range ipv4Range().FindAllString(policyText, -1) {
		named, err := netip.ParsePrefix(text)
		if !strings.Contains(text, "/") {
			named, err = netip.ParsePrefix(text + "/32")
		}
		for _, r := range ranges {
			own, ownErr := netip.ParsePrefix(r)
			if err != nil || ownErr != nil || isPartOf(named, own) {
				return exact
			}
			class += fmt.Sprint(named.Overlaps(own))
		}
	}
	return class
}

// isPartOf reports whether a range contains some addresses of another range, but not all.
func isPartOf(part, whole netip.Prefix) bool {
	return part.Overlaps(whole) && part.Bits() > whole.Bits()
}

// NarrowRule is a rule of an endpoint's security group or of a network ACL that names a range of addresses.
type NarrowRule struct {
	vpc, Description string
	Addresses        netip.Prefix
	Denies           bool
}

const (
	httpsPort = 443
	// ephemeralPort is a port on which a client may get its response.
	ephemeralPort = 50000
)

// readNarrowRules returns the rules that apply to HTTPS connections from only some addresses.
func (s *Survey) readNarrowRules() (rules []NarrowRule) {
	add := func(vpc, description, cidr string, denies bool) {
		if addresses, err := netip.ParsePrefix(cidr); err == nil && addresses.Bits() > 16 {
			rules = distinct.Append(rules, NarrowRule{vpc, description + " " + cidr, addresses, denies})
		}
	}
	protected := map[string]*Endpoint{}
	for _, e := range s.network.endpoints {
		for _, group := range e.GetGroups() {
			protected[group.GetGroupId()] = e
		}
	}
	for _, group := range s.labels.resources[label.SecurityGroup] {
		e := protected[group.ID]
		for _, r := range group.Record.GetSecurityGroup().GetRules() {
			coversHTTPS := r.GetIpProtocol() == "-1" || r.GetFromPort() <= httpsPort && httpsPort <= r.GetToPort()
			if e != nil && !r.GetIsEgress() && coversHTTPS {
				add(e.GetVpcId(), "security group "+s.labels.of(group.ID)+": allow", r.GetCidrIpv4(), false)
			}
		}
	}
	for r := range s.View.All(statev1.Type_TYPE_NETWORK_ACL) {
		acl := r.GetNetworkAcl()
		for _, e := range acl.GetEntrys() {
			covers := func(port int32) bool { return e.GetPortRange().GetFrom() <= port && port <= e.GetPortRange().GetTo() }
			if s.IsVisible(r) && (e.GetProtocol() == "-1" || covers(httpsPort) || covers(ephemeralPort)) {
				description := "network ACL in " + s.labels.of(acl.GetVpcId()) + ": " + e.GetRuleAction()
				add(acl.GetVpcId(), description, e.GetCidrBlock(), e.GetRuleAction() == "deny")
			}
		}
	}
	return rules
}

// DividingRules returns the rules that treat the addresses of a client differently.
func (s *Survey) DividingRules(c *Client) []NarrowRule {
	return slices.DeleteFunc(slices.Clone(s.narrowRules()), func(rule NarrowRule) bool {
		return !c.Caller.connected[rule.vpc] || !c.isDividedBy(rule.Addresses)
	})
}

// isDividedBy reports whether a range contains some addresses of one of the client's subnets, but not all.
func (c *Client) isDividedBy(addresses netip.Prefix) bool {
	return slices.ContainsFunc(c.Ranges, func(r string) bool {
		own, err := netip.ParsePrefix(r)
		return err == nil && isPartOf(addresses, own)
	})
}

// DividingPolicyRanges returns the ranges that divide a client's subnets, and that the policies of the stage or of the
// client's endpoints name. A single address does not count, because it usually belongs to an instance.
func (r *StageResult) DividingPolicyRanges(c *Client) (ranges []netip.Prefix) {
	text := r.policyText + c.endpointPolicies()
	if !strings.Contains(text, "aws:vpcsourceip") {
		return nil
	}
	for _, found := range ipv4Range().FindAllString(text, -1) {
		if named, err := netip.ParsePrefix(found); err == nil && !named.IsSingleIP() && c.isDividedBy(named) {
			ranges = distinct.Append(ranges, named)
		}
	}
	return ranges
}
