package access

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// The rules of a load balancer in front of an API can take away some of a method's requests. This file tries a request
// for each rule, under each name that leads through such a load balancer.

// rulesBeforeAPI returns the hops of the listener rules that the attempt meets before any API.
func (a *attempt) rulesBeforeAPI() (rules []*adminv1.Hop) {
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

func (a *attempt) meetsSameRulesAs(other *attempt) bool {
	isSame := func(a, b *adminv1.Hop) bool { return a.GetSubject() == b.GetSubject() }
	return slices.EqualFunc(a.rulesBeforeAPI(), other.rulesBeforeAPI(), isSame)
}

// tryRulesBeforeAPI tries the listener rules on the way of each name that works for the client.
func (e *examination) tryRulesBeforeAPI() error {
	for _, working := range e.result.byName {
		if !working.nameWorks || len(working.rulesBeforeAPI()) == 0 {
			continue
		}
		rules := slices.DeleteFunc(slices.Clone(e.listenerRules()), func(rule listenerRule) bool {
			return len(rule.GetConditions()) == 0 || !working.passesListenerOf(rule)
		})
		if len(rules) == 0 {
			continue
		}
		for _, usual := range e.result.attempts {
			requests := []Request{usual.request}
			for _, rule := range rules {
				variants := requestsForRule(usual.request, rule.Rule)
				requests = append(requests, variants...)
				if slices.ContainsFunc(append(variants, usual.request), func(r Request) bool { return rule.mayTake(working.name, r) }) {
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
func (e *examination) tryRuleBeforeAPI(working, usual *attempt, r Request) error {
	if len(e.unasked) > 0 {
		return nil
	}
	a, err := e.trace(working.name, r)
	if a == nil {
		return err
	}
	e.result.ofFrontRules = append(e.result.ofFrontRules, a)
	if a.meetsSameRulesAs(working) && !slices.ContainsFunc(a.rulesBeforeAPI(), rewrites) {
		return nil
	}
	findsMethod := a.Path.enters && a.stoppedAt() != hopkind.Stage && a.stoppedAt() != hopkind.Method
	if findsMethod && a.Verdict != Partial && (a.passes() || !usual.passes()) {
		return nil
	}
	e.result.diverted = append(e.result.diverted, a)
	t := e.result.tallies[r.key()]
	t.stopped = cmp.Or(t.stopped, a)
	return nil
}

// endsByDesign reports whether a listener rule answers the attempt itself, or forwards it to another working backend.
// A server error does not count, and neither does the default action, which also takes the requests of a forgotten method.
func (a *attempt) endsByDesign() bool {
	detail := a.Path.Reason.GetDetail()
	isDefaultAction := a.Path.Reason.GetSubject() == defaultRule
	isServerError := a.Path.GetStatus() >= http.StatusInternalServerError
	switch {
	case a.Verdict == Partial:
		return false
	case a.stoppedAt() == reach.KindRule && (isDefaultAction || isServerError):
		return false
	case a.reachesOtherAPI() || strings.HasSuffix(detail, reach.NoTarget) || strings.Contains(detail, reach.NoProgram):
		return true
	}
	return !a.Path.enters && !slices.ContainsFunc(a.Path.GetHops(), blocks)
}

// findDivertedRequests adds a doubt if a listener rule sends some requests to a target where they fail. That target may
// belong to another application, so the failure is no fault.
func (r *review) findDivertedRequests() {
	for _, c := range r.result.clients {
		for _, a := range c.diverted {
			if a.endsByDesign() {
				continue
			}
			summary := "A listener rule in front of the API takes requests for " + a.name.pathFor(a.request) + " elsewhere."
			f := r.findingOf(divertedRequests, a, summary)
			f.Fix += " If that is intended, or the rule is meant for another application, accept this doubt."
			r.add(f)
			return
		}
	}
}

func (r *review) attemptsOfFrontRules() (all []*attempt) {
	for _, c := range r.result.clients {
		all = append(all, c.ofFrontRules...)
	}
	return all
}

// findRewrittenSignatures adds the doubt of a trace in which a listener rule changes a signed request.
func (r *review) findRewrittenSignatures() {
	for _, a := range r.attemptsOfFrontRules() {
		for _, d := range a.Response.GetDoubts() {
			if d.GetName() == reach.RewrittenSignature {
				f := kind{d.GetName(), doubt}.about(r.result.String(), d.GetText(), "Remove the transform, unless clients sign that way.")
				f.Command = r.command(a)
				r.add(f)
				return
			}
		}
	}
}
