package access

import (
	"cmp"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// The rules of a load balancer in front of an API can take away some of a method's requests. This file tries a request
// for each rule, under each name that leads through such a load balancer.

// RulesBeforeAPI returns the hops of the listener rules that the attempt meets before any API.
func (a *Attempt) RulesBeforeAPI() (rules []*adminv1.Hop) {
	for _, h := range a.Path.GetHops() {
		if h.GetKind() == hopkind.API {
			break
		}
		if h.GetKind() == reach.KindRule {
			rules = append(rules, h)
		}
	}
	return rules
}

func (a *Attempt) meetsSameRulesAs(other *Attempt) bool {
	isSame := func(a, b *adminv1.Hop) bool { return a.GetSubject() == b.GetSubject() }
	return slices.EqualFunc(a.RulesBeforeAPI(), other.RulesBeforeAPI(), isSame)
}

// tryRulesBeforeAPI tries the listener rules on the way of each name that works for the client.
func (e *examination) tryRulesBeforeAPI() error {
	for _, working := range e.result.ByName {
		if !working.NameWorks || len(working.RulesBeforeAPI()) == 0 {
			continue
		}
		rules := slices.DeleteFunc(slices.Clone(e.listenerRules()), func(rule listenerRule) bool {
			return len(rule.GetConditions()) == 0 || !working.passesListenerOf(rule)
		})
		if len(rules) == 0 {
			continue
		}
		for _, usual := range e.result.Attempts {
			requests := []Request{usual.Request}
			for _, rule := range rules {
				variants := requestsForRule(usual.Request, rule.Rule)
				requests = append(requests, variants...)
				if slices.ContainsFunc(append(variants, usual.Request), func(r Request) bool { return rule.mayTake(working.Name, r) }) {
					e.stage.applicableRules[rule] = true
				}
			}
			for _, r := range requests {
				if err := e.tryRuleBeforeAPI(working, usual, r); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// tryRuleBeforeAPI tries a request under the name of a working attempt. The request is diverted if another rule takes it or
// a rule rewrites it, and it then fares worse than the usual attempt of its method.
func (e *examination) tryRuleBeforeAPI(working, usual *Attempt, r Request) error {
	if len(e.unasked) > 0 {
		return nil
	}
	a, err := e.trace(working.Name, r)
	if a == nil {
		return err
	}
	e.result.ofFrontRules = append(e.result.ofFrontRules, a)
	if a.meetsSameRulesAs(working) && !slices.ContainsFunc(a.RulesBeforeAPI(), rewrites) {
		return nil
	}
	findsMethod := a.Path.Enters && a.StoppedAt() != hopkind.Stage && a.StoppedAt() != hopkind.Method
	if findsMethod && a.Verdict != Partial && (a.passes() || !usual.passes()) {
		return nil
	}
	e.result.Diverted = append(e.result.Diverted, a)
	t := e.result.tallies[r.Key()]
	t.stopped = cmp.Or(t.stopped, a)
	return nil
}
