package access

import (
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
)

// This file answers what the policies of a stage let through, including the requests that no dry run has tried.

// AdmitsNobody reports whether the resource policy refuses every request, from anywhere and with any credentials.
func (r *StageResult) AdmitsNobody() bool {
	e := publicEntrance()
	if r.API.IsPrivate {
		e = r.survey.anyEndpoint()
	}
	return !slices.ContainsFunc(r.Deployments, func(d *Deployment) bool {
		o := r.searches.of(d.policy, d.Methods, r.arn, e)
		return !o.closed()
	})
}

// AdmitsAnyVPC reports whether an anonymous request may pass from an endpoint that no policy names.
func (r *StageResult) AdmitsAnyVPC() bool {
	return r.openings.ofStage(r.survey.strangersEntrance()).anonymous
}

// AdmitsOtherAccounts reports whether a request may pass from an endpoint that the survey cannot see.
func (r *StageResult) AdmitsOtherAccounts() bool {
	open := r.openings.ofStage(r.survey.foreignEntrance())
	return r.survey.Account != "" && !open.closed()
}

// AdmitsOtherClients reports whether a request that the policies have refused may pass with another address or header.
func (r *StageResult) AdmitsOtherClients() bool {
	for _, c := range r.Clients {
		for _, t := range c.tallies {
			if t.possible != nil && t.possible.isRefusedCaller() {
				return true
			}
		}
	}
	return false
}

// AdmitsEndpoint reports whether any request may pass through an endpoint.
func (r *StageResult) AdmitsEndpoint(e *Endpoint) bool {
	open := r.openings.ofStage(r.survey.endpointEntrance(e))
	return e.serves(r.API) && !open.closed()
}

// UnloadedCallers names a gateway behind which hosts that are not loaded can connect to an endpoint for the stage, or
// returns "". areAdmitted reports whether the policies may allow their requests.
func (r *StageResult) UnloadedCallers() (gateway string, areAdmitted bool) {
	for _, e := range r.survey.Endpoints() {
		target, ranges := reach.UnloadedWayIn(r.survey.View, e.Key, e.VpcEndpoint)
		if target == "" || !r.API.IsPrivate || !e.serves(r.API) {
			continue
		}
		gateway = target
		if open := r.openings.ofStage(r.survey.directEntrance(e, ranges...)); !open.closed() {
			return gateway, true
		}
	}
	return gateway, false
}

// AdmitsFrom reports whether a request may pass from a range of addresses through an endpoint, with any credentials.
func (r *StageResult) AdmitsFrom(request Request, addresses string, e *Endpoint) bool {
	open := r.openings.of(request, []entrance{r.survey.directEntrance(e, addresses)})
	return !open.closed()
}

// AdmitsOnlySigners reports whether a request of the clients may pass with a signature, but not with a token alone.
func (r *StageResult) AdmitsOnlySigners(request Request) bool {
	open := r.openings.of(request, r.entrances())
	return open.withCredentials && !open.withToken
}

// ClosedNames returns the names whose private domain name refuses every client that has a way to an endpoint.
func (r *StageResult) ClosedNames() []Name {
	if len(r.privateDomains()) == 0 {
		return nil
	}
	entrances := r.entrances()
	return slices.DeleteFunc(slices.Clone(r.Names), func(n Name) bool { return !r.openings.isClosed(n, entrances) })
}

// entrances returns the ways in which the requests of all clients can arrive at a private API.
func (r *StageResult) entrances() (all []entrance) {
	for _, c := range r.Clients {
		all = append(all, r.survey.privateEntrances(c.Client, r.API)...)
	}
	return all
}

// PolicyText returns the policies that concern the attempt, in lower case. The policies of endpoints and roles can be
// about other APIs, so they count only if the request is refused.
func (a *Attempt) PolicyText() string {
	if !a.IsRefusedByPolicies() {
		return a.Stage.policyText
	}
	return a.Stage.policyText + a.Client.endpointPolicies() + a.Client.role.resources()
}
