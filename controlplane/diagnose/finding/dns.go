package finding

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

const addRecord = "Add a DNS record for the name in a zone that the callers see, " +
	"unless the record is managed outside of this project."

// missingRecord finds a custom domain name that no caller resolves, if the cause lies within the project.
func missingRecord(r *review, name access.Name) []problem {
	example := r.unresolvedAttempt(name)
	summary := "No caller can resolve " + name.Host
	switch {
	case example == nil:
	case isFailedLookup(example.Path.Reason):
		return []problem{r.stopOf(example, summary+".").withFix(passHop)}
	case r.isInHostedZone(name.Host):
		return []problem{r.stopOf(example, summary+", although the name belongs to one of the project's hosted zones.")}
	}
	return nil
}

// outsideName finds a custom domain name that no caller resolves, if name servers outside the project could have it.
func outsideName(r *review, name access.Name) []problem {
	example := r.unresolvedAttempt(name)
	if example == nil || isFailedLookup(example.Path.Reason) || r.isInHostedZone(name.Host) {
		return nil
	}
	return []problem{r.stopOf(example, "No caller can resolve "+name.Host+".")}
}

// unresolvedAttempt returns an example if no caller resolves a name. It prefers an attempt whose lookup has failed.
func (r *review) unresolvedAttempt(name access.Name) *access.Attempt {
	example := r.stopOfName(name)
	if example == nil || example.StoppedAt() != hopkind.Name {
		return nil
	}
	for _, a := range r.attemptsUnder(name) {
		if isFailedLookup(a.Path.Reason) {
			return a
		}
	}
	return example
}

func (c *check) isInHostedZone(host string) bool {
	public, private := c.zonesContain(host)
	return public || private
}

// callerWithoutName finds a deployed caller that reaches the stage only by the name of an endpoint or a load balancer.
func callerWithoutName(r *review) []problem {
	for _, c := range r.result.Clients {
		if example := unresolvedDefaultName([]access.ClientAtStage{c}); example != nil && r.isOwnCaller(c) {
			const summary = "None of the API's own names works for a caller, so it must name the API in a header."
			return []problem{r.stopOf(example, summary)}
		}
	}
	return nil
}

// stageWithoutName is like callerWithoutName, for a stage that nothing deployed calls.
func stageWithoutName(r *review) []problem {
	example := unresolvedDefaultName(r.result.Clients)
	if example == nil || slices.ContainsFunc(r.result.Clients, r.isOwnCaller) || r.hasLinkedCaller() {
		return nil
	}
	const summary = "None of the API's own names works, so callers must name the API in a header."
	return []problem{r.stopOf(example, summary).withFix(passHop)}
}

// unresolvedDefaultName returns an attempt whose default name does not resolve. It returns nil if one of the API's own names
// works for any of the clients.
func unresolvedDefaultName(clients []access.ClientAtStage) *access.Attempt {
	var unresolved []*access.Attempt
	for _, c := range clients {
		for _, a := range c.ByName {
			if a.WorksByOwnName() || a.Standby != nil {
				return nil
			}
			if a.Name.Description == access.DefaultName && a.StoppedAt() == hopkind.Name {
				unresolved = append(unresolved, a)
			}
		}
	}
	return furthest(unresolved)
}

// strayNames finds the names that lead to an endpoint, and by which no request gets anywhere.
func strayNames(c *check) (found []problem, err error) {
	stopped, err := c.TryStrayNames()
	if err != nil {
		return nil, err
	}
	for _, host := range slices.Sorted(maps.Keys(stopped)) {
		if example := furthest(stopped[host]); example != nil {
			p := c.stopOf(example, "The name "+host+" leads to an endpoint, but is not a custom domain name.")
			p.subject = host
			found = append(found, p)
		}
	}
	return found, nil
}
