package finding

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/reach"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// missingTargets finds a listener rule behind the API that responds with a server error, or a verb of a method whose
// requests all end at rules that call no target.
func missingTargets(r *review) []problem {
	var unserved []*access.Attempt
	forwarded := map[string]bool{}
	// requiredHeaders holds a header with which a client could have a request forwarded.
	requiredHeaders := map[string]string{}
	for _, a := range r.mainAttempts() {
		switch rule := a.RuleBehindAPI(); {
		case rule == nil || a.Request.Method == access.Method{}:
		case rule.GetReason() != hopv1.Reason_REASON_FORWARDED && rule.GetReason() != hopv1.Reason_REASON_REWRITTEN:
			if rule.GetPasses() {
				unserved = append(unserved, a)
			}
		case a.Request.RuleHeader != "":
			requiredHeaders[a.Request.Key()] = a.Request.RuleHeader
		default:
			forwarded[a.Request.Key()] = true
		}
	}
	for _, a := range unserved {
		rule := a.RuleBehindAPI()
		var requests, fix string
		// A rewrite can fail merely because the path is made up.
		isRewrite := rule.GetReason() == hopv1.Reason_REASON_REWRITE_FAILS
		switch header := requiredHeaders[a.Request.Key()]; {
		case !forwarded[a.Request.Key()] && header != "":
			requests = "a request to " + a.Request.Key() + " without the header " + header
			fix = "Let the integration set the header. Accept this doubt if clients send it."
		case !forwarded[a.Request.Key()]:
			requests = "every request to " + a.Request.Key() + " that was tried"
		case !isRewrite && a.Path.GetStatus() >= http.StatusInternalServerError && rule.GetSubject() != access.DefaultRule:
			requests = a.String()
		default:
			continue
		}
		outcome := rule.GetDetail()
		if isRewrite {
			outcome = "responds with " + outcome
		}
		return []problem{r.shownBy(a, "For "+requests+", the load balancer "+outcome+".").withFix(fix)}
	}
	return nil
}

// awaitedTargets finds the empty target groups that a service outside of Postern, such as ECS, probably fills.
func awaitedTargets(r *review) (found []problem) {
	for _, a := range r.result.Attempts() {
		for _, p := range a.Paths {
			if group := p.AwaitedGroup(); group != "" {
				cause := "The target group " + group + " has no targets here, so the network path to them was not checked."
				const fix = "Accept this doubt if ECS, Auto Scaling or Kubernetes registers the targets. Otherwise, register them."
				found = append(found, r.shownBy(a, cause).withFix(fix))
			}
		}
	}
	return found
}

// divertedRequests finds a listener rule that sends some requests to a target where they fail. That target may belong to
// another application, so the failure is no fault.
func divertedRequests(r *review) []problem {
	for _, c := range r.result.Clients {
		for _, a := range c.Diverted {
			if !endsByDesign(a) {
				summary := "A listener rule in front of the API takes requests for " + a.Name.PathFor(a.Request) + " elsewhere."
				return []problem{r.stopOf(a, summary)}
			}
		}
	}
	return nil
}

// endsByDesign reports whether a listener rule answers the attempt itself, or forwards it to another working backend.
// A server error does not count, and neither does the default action, which also takes the requests of a forgotten method.
func endsByDesign(a *access.Attempt) bool {
	reason := a.Path.Reason.GetReason()
	isDefaultAction := a.Path.Reason.GetSubject() == access.DefaultRule
	isServerError := a.Path.GetStatus() >= http.StatusInternalServerError
	switch {
	case a.Verdict == access.Partial:
		return false
	case a.StoppedAt() == reach.KindRule && (isDefaultAction || isServerError):
		return false
	case a.ReachesOtherAPI() || reason == hopv1.Reason_REASON_RULE_RESPONDS || reason == hopv1.Reason_REASON_NO_PROGRAM:
		return true
	}
	return !a.Path.Enters && !slices.ContainsFunc(a.Path.GetHops(), access.Blocks)
}

// nameOfOtherServers finds a load balancer that passes the requests under a name to other servers than the API.
func nameOfOtherServers(r *review, name access.Name) []problem {
	attempts := r.attemptsUnder(name)
	if slices.ContainsFunc(attempts, func(a *access.Attempt) bool { return a.NameWorks || a.Arrives() || a.ReachesOtherAPI() }) {
		return nil
	}
	for _, a := range attempts {
		if met := a.RulesBeforeAPI(); len(met) > 0 && slices.ContainsFunc(a.Paths, (*access.Path).ReachesTarget) {
			cause := fmt.Sprintf("Under the name %s, the listener rule %s forwards %s to another server than the API.",
				name.Description, met[len(met)-1].GetSubject(), a.Request.Key())
			const fix = "Correct the conditions of the rule that leads to the endpoint. " +
				"Accept this doubt if only other methods are meant for the API."
			return []problem{r.shownBy(a, cause).withFix(fix)}
		}
	}
	return nil
}

// rewrittenSignatures finds a trace in which a listener rule changes a signed request.
func rewrittenSignatures(r *review) []problem {
	for _, a := range r.result.AttemptsOfFrontRules() {
		for _, d := range a.Response.GetDoubts() {
			if d.GetName() == reach.RewrittenSignature {
				return []problem{r.shownBy(a, d.GetText())}
			}
		}
	}
	return nil
}

func untriedRules(r *review) (found []problem) {
	for _, rule := range r.result.UntriedRules() {
		reason := "may act on real requests, but acted on none that the check has made up"
		if rule.HasRegex {
			reason = "has a regular expression, so its targets were not tried"
		}
		cause := fmt.Sprintf("The listener rule %s of %s %s.", rule.Priority, rule.Balancer, reason)
		found = append(found, problem{subject: r.result.String(), cause: cause})
	}
	return found
}

// stageBehindRule finds a stage to which only the requests that match a listener rule can get through.
func stageBehindRule(r *review) []problem {
	if r.closure() != closedWithoutListenerRule {
		return nil
	}
	return r.onlyByRule(furthest(r.mainAttempts()))
}

// nameBehindRule is like stageBehindRule, for one name of the stage.
func nameBehindRule(r *review, name access.Name) []problem {
	example := r.stopOfName(name)
	if !r.StopsBesideForwardingRule(example) {
		return nil
	}
	return r.onlyByRule(example)
}

func (r *review) onlyByRule(a *access.Attempt) []problem {
	return []problem{r.stopOf(a, "Only requests that match a listener rule can get through as "+a.Name.Description+".")}
}
