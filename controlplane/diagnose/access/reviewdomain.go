package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

// A custom domain name can fail although it works for somebody now: for other callers, or after a failover.

// tryStandbys repeats the requests under names that can fail over, for every address that such a name can have.
func (e *examination) tryStandbys() error {
	for _, a := range e.result.byName {
		if !a.name.failsOver || !a.nameWorks && !a.reachesOtherAPI() || !e.continues() {
			continue
		}
		request := a.request
		request.standby = true
		standby, err := e.trace(a.name, request)
		if err != nil {
			return err
		}
		if standby != nil && !standby.Response.GetSurvey().GetTruncated() {
			a.standby = standby
		}
	}
	return nil
}

// findStoppedStandbyPaths adds a doubt if a name works for a client now, but has an address at which its requests would stop.
func (r *review) findStoppedStandbyPaths() {
	var stopped []*attempt
	for _, a := range r.attemptsByName() {
		if a.standby == nil || !a.nameWorks || a.Verdict == Blocked || a.Verdict == Partial {
			continue
		}
		for _, p := range a.standby.Paths {
			if one := a.standby.along(p); p.Verdict == Blocked && !one.endsAtIntendedStandby() {
				stopped = append(stopped, one)
			}
		}
	}
	if example := furthest(stopped); example != nil {
		summary := "After a failover, " + example.name.Host + " can lead to " + example.Path.GetAddress() + "."
		r.add(r.findingOf(brokenStandby, example, summary))
	}
}

// endsAtIntendedStandby reports whether a stopped path ends at something that may replace the API on purpose: another API,
// which is judged by itself, a fixed page, a server, or a host outside of the project.
func (a *attempt) endsAtIntendedStandby() bool {
	p := a.Path
	return a.reachesOtherAPI() || strings.Contains(p.Reason.GetDetail(), reach.NoTarget) || lacksProgram(p) ||
		leavesProject(p.ConnectionPath, p.Reason)
}

// findBrokenStandby reports a name that leads to another API now, and would lead nobody to the stage after a failover.
func (r *review) findBrokenStandby(name Name) {
	var failed []*attempt
	for _, c := range r.result.clients {
		for _, a := range c.byName {
			if a.name.description != name.description {
				continue
			}
			if a.nameWorks {
				return
			}
			if a.standby == nil {
				continue
			}
			for _, p := range a.standby.Paths {
				if p.enters && p.Verdict != Blocked {
					return
				}
				if other := a.standby.along(p); !other.reachesOtherAPI() {
					failed = append(failed, other)
				}
			}
		}
	}
	if example := furthest(failed); example != nil {
		r.add(r.findingOf(brokenDomainName, example, "After a failover, nobody could call the stage as "+name.description+"."))
	}
}

// findNameServedByOthers adds a doubt if a load balancer passes the requests under a name to other servers than the API.
func (r *review) findNameServedByOthers(attempts []*attempt) {
	if slices.ContainsFunc(attempts, func(a *attempt) bool { return a.nameWorks || a.arrives() || a.reachesOtherAPI() }) {
		return
	}
	for _, a := range attempts {
		if rules := a.rulesBeforeAPI(); len(rules) > 0 && slices.ContainsFunc(a.Paths, reachesTarget) {
			cause := "Under the name " + a.name.description + ", the listener rule " + rules[len(rules)-1].GetSubject() + " forwards " +
				a.request.key() + " to another server than the API."
			fix := "Correct the conditions of the rule that leads to the endpoint. " +
				"Accept this doubt if only other methods are meant for the API."
			f := divertedRequests.about(r.result.String(), cause, fix)
			f.Command = r.command(a)
			r.add(f)
			return
		}
	}
}

// findPartialName adds a doubt if a name works for some callers, but fails for one that resolves it and may call the stage.
func (r *review) findPartialName(name Name) {
	// served holds the callers for which the name works from any subnet.
	served := map[*caller]bool{}
	var failed []*attempt
	for _, c := range r.result.clients {
		for _, a := range c.byName {
			switch {
			case a.name.description != name.description:
			case a.nameWorks:
				served[c.caller] = true
			case r.isLetDownBy(c, a):
				failed = append(failed, a)
			}
		}
	}
	failed = slices.DeleteFunc(failed, func(a *attempt) bool { return served[a.client.caller] })
	if example := furthest(failed); example != nil && len(served) > 0 {
		f := r.findingOf(partialDomainName, example, "The name "+name.description+" works only for some of the stage's callers.")
		f.Fix += " Accept this doubt if that caller uses another name."
		r.add(f)
	}
}

// isLetDownBy reports whether an attempt fails under a name that its client probably uses. A public record resolves
// everywhere, so a stop in the network counts only for a deployed client that has no other name of the API.
func (r *review) isLetDownBy(c clientAtStage, a *attempt) bool {
	switch {
	case a.Verdict != Blocked || a.stoppedAt() == hopkind.Name || a.reachesOtherAPI() || len(c.Groups) > 0:
		return false
	case slices.Contains([]string{hopkind.TLS, hopkind.API, hopkind.Policies}, a.stoppedAt()):
		return true
	}
	return r.isOwnCaller(c) && !slices.ContainsFunc(c.byName, (*attempt).worksByOwnName)
}
