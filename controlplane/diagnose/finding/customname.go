package finding

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// perName returns a rule that applies another rule to each custom domain name of the stage.
func perName(find func(*review, access.Name) []problem) stageRule {
	return func(r *review) (found []problem) {
		for _, name := range r.result.Names {
			if name.IsCustom {
				found = append(found, find(r, name)...)
			}
		}
		return found
	}
}

// attemptsUnder returns the attempts under a name, of the clients that get through by any name.
func (r *review) attemptsUnder(name access.Name) (attempts []*access.Attempt) {
	for _, c := range r.result.Clients {
		for _, a := range c.ByName {
			if a.Name.Description == name.Description && !a.AssumesPublicHost() {
				attempts = append(attempts, a)
			}
		}
	}
	return attempts
}

// stopOfName returns an example if nobody can call the stage by a name, although other names work.
func (r *review) stopOfName(name access.Name) *access.Attempt {
	attempts := r.attemptsUnder(name)
	// A name that leads to another API may be this API's as well, after a failover.
	mayWork := func(a *access.Attempt) bool { return a.NameWorks || a.ReachesOtherAPI() || a.Verdict != access.Blocked }
	if slices.ContainsFunc(attempts, mayWork) {
		return nil
	}
	return furthest(attempts)
}

// stoppedName finds a name that resolves, but leads nobody to the stage.
func stoppedName(r *review, name access.Name) []problem {
	example := r.stopOfName(name)
	if example == nil || example.StoppedAt() == hopkind.Name || r.StopsBesideForwardingRule(example) {
		return nil
	}
	return []problem{r.stopOf(example, "Nobody can call the stage as "+name.Description+".")}
}

// closedDomains finds the private domain names whose policies refuse every client. A dry run cannot show that if the
// method requires a signature, because the signature is checked first.
func closedDomains(r *review) (found []problem) {
	for _, name := range r.result.ClosedNames() {
		if name.Domain.HasPlaceholder() || r.anyVerdict(func(v access.Verdict) bool { return !v.IsJudged() }) {
			continue
		}
		cause := "Nobody can call the stage as " + name.Domain.Name + ", because the policy of that domain name or of the endpoint " +
			"refuses every request for " + name.Domain.ARN + "."
		attempts := slices.DeleteFunc(r.result.AttemptsByName(), func(a *access.Attempt) bool { return a.Name.Domain != name.Domain })
		p := r.shownBy(furthest(attempts), cause)
		found = append(found, p.withFix("Allow execute-api:Invoke for that ARN in both policies."))
	}
	return found
}

// unmappedDomains finds the custom domain names that lead to no API.
func unmappedDomains(c *check) (found []problem, _ error) {
	for r := range c.View.All(statev1.Type_TYPE_DOMAIN_NAME) {
		domain := r.GetDomainName().GetDomain()
		if domain == nil || !c.IsVisible(r) || len(routing.ActiveRules(c.View, r))+len(routing.ActiveMappings(c.View, r)) > 0 {
			continue
		}
		name := domain.GetDomainName()
		cause := "The domain name " + name + " leads to no API, because its routing mode finds no mapping and no rule."
		found = append(found, problem{subject: name, cause: cause, fix: "Add a base path mapping or a routing rule."})
	}
	return found, nil
}

// partialName finds a name that works for some callers, but fails for one that resolves it and may call the stage.
func partialName(r *review, name access.Name) []problem {
	// served holds the callers for which the name works from any subnet.
	served := map[*access.Caller]bool{}
	var failed []*access.Attempt
	for _, c := range r.result.Clients {
		for _, a := range c.ByName {
			switch {
			case a.Name.Description != name.Description:
			case a.NameWorks:
				served[c.Caller] = true
			case r.isLetDownBy(c, a):
				failed = append(failed, a)
			}
		}
	}
	if len(served) == 0 {
		return nil
	}
	failed = slices.DeleteFunc(failed, func(a *access.Attempt) bool { return served[a.Client.Caller] })
	return r.furthestStop(failed, "The name "+name.Description+" works only for some of the stage's callers.")
}

// isLetDownBy reports whether an attempt fails under a name that its client probably uses. A public record resolves
// everywhere, so a stop in the network counts only for a deployed client that has no other name of the API.
func (r *review) isLetDownBy(c access.ClientAtStage, a *access.Attempt) bool {
	switch {
	case a.Verdict != access.Blocked || a.StoppedAt() == hopkind.Name || a.ReachesOtherAPI() || c.HasOtherGroups():
		return false
	case slices.Contains([]string{hopkind.TLS, hopkind.API, hopkind.Policies}, a.StoppedAt()):
		return true
	}
	return r.isOwnCaller(c) && !slices.ContainsFunc(c.ByName, (*access.Attempt).WorksByOwnName)
}
