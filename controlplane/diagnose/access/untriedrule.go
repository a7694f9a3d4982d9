package access

import (
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// A made-up request can miss the listener rule that it is meant for: an earlier rule takes it, or the rule tests a source
// address or a regular expression. This file finds the rules that real requests may meet, and no made-up request has met.

func (rule listenerRule) belongsTo(listener *adminv1.Hop) bool {
	return listener.GetKind() == reach.KindListener && listener.GetSubject() == rule.balancer &&
		listener.GetPort() == rule.port
}

func (a *Attempt) passesListenerOf(rule listenerRule) bool {
	return slices.ContainsFunc(a.Paths, func(p *Path) bool { return slices.ContainsFunc(p.GetHops(), rule.belongsTo) })
}

// hopOf returns the hop at which a rule takes the attempt, or nil.
func (a *Attempt) hopOf(rule listenerRule) *adminv1.Hop {
	for _, p := range a.Paths {
		atListener := false
		for _, h := range p.GetHops() {
			if h.GetKind() == reach.KindListener {
				atListener = rule.belongsTo(h)
			}
			if atListener && h.GetKind() == reach.KindRule && h.GetSubject() == rule.GetPriority() {
				return h
			}
		}
	}
	return nil
}

func rewrites(h *adminv1.Hop) bool { return h.GetReason() == hopv1.Reason_REASON_REWRITTEN }

// mayTake reports whether a request under a name meets the rule's conditions on the host, the path and the method. Real
// requests can have any headers, query and source address.
func (rule listenerRule) mayTake(name Name, r Request) bool {
	return rule.matchesIn(name, r, "host-header", "path-pattern", "http-request-method")
}

// excludesHost reports whether the rule is in front of the API, and only for other hosts than that of an attempt.
func (rule listenerRule) excludesHost(a *Attempt) bool {
	return a.RuleBehindAPI() == nil && !rule.matchesIn(a.Name, a.Request, "host-header")
}

// matchesIn reports whether a request under a name meets the rule's conditions on some fields.
func (rule listenerRule) matchesIn(name Name, r Request, fields ...string) bool {
	conditions := slices.DeleteFunc(slices.Clone(rule.GetConditions()), func(c *elbv2v1.RuleCondition) bool {
		return !slices.Contains(fields, c.GetField())
	})
	rules, err := loadbalancer.CompileRules([]*elbv2v1.Rule{{Conditions: conditions}})
	target, urlErr := url.Parse(name.PathFor(r))
	if err != nil || urlErr != nil {
		return true
	}
	return rules.Match(&loadbalancer.Request{Method: r.Verb, Host: name.Host, URL: target}) != nil
}

func (rule listenerRule) testsHost() bool {
	return slices.ContainsFunc(rule.GetConditions(), func(c *elbv2v1.RuleCondition) bool { return c.GetField() == "host-header" })
}

func (rule listenerRule) forwards() bool {
	return slices.ContainsFunc(rule.GetActions(), func(a *elbv2v1.Action) bool { return a.GetType() == loadbalancer.Forward })
}

// mayFail reports whether the rule forwards requests, or responds with a server error.
func (rule listenerRule) mayFail() bool {
	isServerError := func(a *elbv2v1.Action) bool {
		return strings.HasPrefix(a.GetFixedResponseConfig().GetStatusCode(), "5")
	}
	return rule.forwards() || slices.ContainsFunc(rule.GetActions(), isServerError)
}

func (rule listenerRule) actsLike(other listenerRule) bool {
	isSame := func(a, b *elbv2v1.Action) bool {
		return a.GetTargetGroupArn() == b.GetTargetGroupArn() && proto.Equal(a.GetForwardConfig(), b.GetForwardConfig())
	}
	return rule.forwards() && len(rule.GetTransforms()) == 0 && slices.EqualFunc(rule.GetActions(), other.GetActions(), isSame)
}

func usesRegex(c *elbv2v1.RuleCondition) bool {
	return len(c.GetRegexValues())+len(c.GetPathPatternConfig().GetRegexValues())+len(c.GetHttpHeaderConfig().GetRegexValues()) > 0
}

// UntriedRule is a listener rule, in front of an API or behind it, whose effect no attempt has shown.
type UntriedRule struct {
	Priority, Balancer string
	// HasRegex is set if the check cannot make up a request for the rule, because a condition is a regular expression.
	HasRegex bool
}

// UntriedRules returns the untried rules of the listeners that the stage's requests pass.
func (r *StageResult) UntriedRules() (untried []UntriedRule) {
	rules := r.survey.listenerRules()
	if len(rules) == 0 {
		return nil
	}
	attempts := slices.DeleteFunc(slices.Concat(r.Attempts(), r.AttemptsByName()), func(a *Attempt) bool {
		return !a.NameWorks && !(a.Verdict.GetsThrough() && a.Enters())
	})
	attempts = append(attempts, r.AttemptsOfFrontRules()...)
	isTried := func(rule listenerRule) bool {
		return slices.ContainsFunc(attempts, func(a *Attempt) bool {
			h := a.hopOf(rule)
			return h != nil && (len(rule.GetTransforms()) == 0 || rewrites(h))
		})
	}
	for _, rule := range rules {
		if !slices.ContainsFunc(attempts, func(a *Attempt) bool { return a.passesListenerOf(rule) && !rule.excludesHost(a) }) {
			continue
		}
		isLikeTriedRule := func(other listenerRule) bool { return rule.actsLike(other) && isTried(other) }
		hasRegex := slices.ContainsFunc(rule.GetConditions(), usesRegex)
		if hasRegex || r.applicableRules[rule] && rule.mayFail() && !isTried(rule) && !slices.ContainsFunc(rules, isLikeTriedRule) {
			untried = append(untried, UntriedRule{rule.GetPriority(), rule.balancer, hasRegex})
		}
	}
	return untried
}

// StopsBesideForwardingRule reports whether a listener's default action has refused an attempt, although one of the
// listener's rules may forward similar requests.
func (s *Survey) StopsBesideForwardingRule(a *Attempt) bool {
	if a == nil || a.StoppedAt() != reach.KindRule || a.Path.Reason.GetReason() != hopv1.Reason_REASON_RULE_RESPONDS {
		return false
	}
	return slices.ContainsFunc(s.listenerRules(), func(rule listenerRule) bool {
		return rule.forwards() && a.passesListenerOf(rule) && !rule.excludesHost(a)
	})
}
