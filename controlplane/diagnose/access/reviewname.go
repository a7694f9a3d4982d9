package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// findClosedDomains reports the private domain names whose policies refuse every client that has a way to an endpoint.
// A dry run cannot show that if the method requires a signature, because the signature is checked first.
func (r *review) findClosedDomains() {
	if len(r.result.privateDomains()) == 0 {
		return
	}
	entrances := r.entrances()
	for _, name := range r.result.names {
		if !r.result.openings.isClosed(name, entrances) {
			continue
		}
		cause := "Nobody can call the stage as " + name.domain.name + ", because the policy of that domain name or of the endpoint " +
			"refuses every request for " + name.domain.arn + "."
		f := brokenDomainName.about(r.result.String(), cause, "Allow execute-api:Invoke for that ARN in both policies.")
		f.Command = r.command(furthest(slices.DeleteFunc(r.attemptsByName(), func(a *attempt) bool { return a.name.domain != name.domain })))
		r.add(f)
	}
}

// attemptsByName returns the attempts of all clients, under all names that they have tried.
func (r *review) attemptsByName() (all []*attempt) {
	for _, c := range r.result.clients {
		all = append(all, slices.Concat(c.attempts, c.byName)...)
	}
	return all
}

// findBrokenNames reports the custom domain names by which nobody can call the stage, although other names work.
func (r *review) findBrokenNames() {
	r.findUnresolvedDefaultName()
	for _, name := range r.result.names {
		var attempts []*attempt
		for _, c := range r.result.clients {
			for _, a := range c.byName {
				if a.name.isCustom && a.name.description == name.description {
					attempts = append(attempts, a)
				}
			}
		}
		if name.isCustom {
			r.findBrokenStandby(name)
			r.findNameServedByOthers(attempts)
			r.findPartialName(name)
		}
		// A name that leads to another API may be this API's as well, after a failover.
		mayWork := func(a *attempt) bool { return a.nameWorks || a.reachesOtherAPI() || a.Verdict != Blocked }
		if len(attempts) == 0 || slices.ContainsFunc(attempts, mayWork) {
			continue
		}
		example := furthest(attempts)
		if r.stopsBesideForwardingRule(example) {
			r.add(r.onlyByRule(example))
			continue
		}
		if example.stoppedAt() != hopkind.Name {
			r.add(r.findingOf(brokenDomainName, example, "Nobody can call the stage as "+name.description+"."))
			continue
		}
		r.add(r.unresolvedCustomName(name, attempts))
	}
}

// unresolvedCustomName returns the finding about a custom domain name that no caller resolves. It is a mere note only if
// name servers outside the project could have the record.
func (r *review) unresolvedCustomName(name Name, attempts []*attempt) *adminv1.Finding {
	summary := "No caller can resolve " + name.Host + "."
	fails := func(a *attempt) bool { return strings.Contains(a.Path.Reason.GetDetail(), serverFailure) }
	if i := slices.IndexFunc(attempts, fails); i >= 0 {
		return r.findingOf(missingRecord, attempts[i], summary)
	}
	k := unresolvedName
	if inPublicZone, inPrivateZone := r.zonesContain(name.Host); inPublicZone || inPrivateZone {
		k = missingRecord
		summary = "No caller can resolve " + name.Host + ", although the name belongs to one of the project's hosted zones."
	}
	f := r.findingOf(k, furthest(attempts), summary)
	f.Fix = "Add a DNS record for the name in a zone that the callers see, unless the record is managed outside of this project."
	return f
}

// findUnresolvedDefaultName reports callers that reach the stage only by the name of an endpoint or a load balancer.
func (r *review) findUnresolvedDefaultName() {
	if !slices.ContainsFunc(r.result.clients, r.isOwnCaller) {
		if example := unresolvedDefaultName(r.result.clients); example != nil && !r.hasLinkedCaller() {
			r.add(r.findingOf(unresolvedName, example, "None of the API's own names works, so callers must name the API in a header."))
		}
		return
	}
	for _, c := range r.result.clients {
		if example := unresolvedDefaultName([]clientAtStage{c}); example != nil && r.isOwnCaller(c) {
			f := r.findingOf(headerRequired, example,
				"None of the API's own names works for a caller, so it must name the API in a header.")
			f.Fix += " Accept this doubt if the caller sends Host or x-apigw-api-id, or is not meant to call."
			r.add(f)
			return
		}
	}
}

// unresolvedDefaultName returns an attempt whose default name does not resolve. It returns nil if one of the API's own names
// works for any of the clients.
func unresolvedDefaultName(clients []clientAtStage) *attempt {
	var unresolved []*attempt
	for _, c := range clients {
		for _, a := range c.byName {
			if a.worksByOwnName() || a.standby != nil {
				return nil
			}
			if a.name.description == DefaultName && a.stoppedAt() == hopkind.Name {
				unresolved = append(unresolved, a)
			}
		}
	}
	return furthest(unresolved)
}

// isOwnCaller reports whether a client is deployed, can call the stage, and is no backend.
func (r *review) isOwnCaller(c clientAtStage) bool {
	return c.caller.kind != kindVPC && len(c.byName) > 0 && !r.isBackend(c.client)
}
