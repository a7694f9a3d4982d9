package topology

import (
	"slices"

	"github.com/posternhq/postern/internal/aws/placeholder"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// A rule can contain a placeholder for the address or the port of a resource that Postern lacks. This file finds the hops
// whose result the real value could change. Connections still meet the rule as it is stored.

// markUnknownIf gives a hop the reason that makes a trace treat it as unknown.
func (h *Hop) markUnknownIf(hasPlaceholder bool) {
	if hasPlaceholder {
		h.Reason = hopv1.Reason_REASON_UNKNOWN_VALUE
		h.Detail += ", but a rule contains a made-up value"
	}
}

// groupsMayAllow reports whether a rule of a host's security groups could open a port if its placeholders had other values.
func groupsMayAllow(at End, port int32, egress bool) bool {
	for _, id := range at.Groups {
		for _, rule := range at.Rules[id].GetRules() {
			hasUnknownPort := rule.GetFromPort() == placeholder.Port || rule.GetToPort() == placeholder.Port
			hasUnknownRange := slices.ContainsFunc(ruleRanges(at.Rules[id], rule), placeholder.OccursIn)
			if rule.GetIsEgress() == egress && (hasUnknownPort || hasUnknownRange && coversPort(rule, port)) {
				return true
			}
		}
	}
	return false
}

// aclsMayDecide reports whether an ACL between two hosts has an entry with a placeholder that allows, or that denies.
func (n *Network) aclsMayDecide(from, to End, allows bool) bool {
	return slices.ContainsFunc(n.aclChecks(from, to), func(c aclCheck) bool {
		return slices.ContainsFunc(c.acl.GetEntrys(), func(e *ec2v1.NetworkAclEntry) bool {
			hasUnknownPort := e.GetPortRange().GetFrom() == placeholder.Port || e.GetPortRange().GetTo() == placeholder.Port
			return (e.GetRuleAction() == "allow") == allows && (hasUnknownPort || placeholder.OccursIn(entryRange(e)))
		})
	})
}

func (e End) hasRouteToPlaceholder() bool {
	return slices.ContainsFunc(e.routeTable().GetRoutes(), func(r *ec2v1.Route) bool {
		return placeholder.OccursIn(r.GetDestinationCidrBlock())
	})
}
