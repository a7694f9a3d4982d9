package access

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// findUnreachableBackends adds one finding for each cause, with all methods that it affects.
func (r *review) findUnreachableBackends() {
	var causes []string
	examples := map[string]*attempt{}
	methods := map[string][]string{}
	for _, a := range r.attempts() {
		i := slices.IndexFunc(a.Paths, failsBehindAPI)
		if i < 0 {
			continue
		}
		failed := a.along(a.Paths[i])
		cause := failed.reason()
		if examples[cause] == nil {
			examples[cause] = failed
			causes = append(causes, cause)
		}
		methods[cause] = appendDistinct(methods[cause], a.request.method.String())
	}
	var reported []string
	for _, cause := range causes {
		// A method with several broken targets needs only one finding.
		fresh := slices.DeleteFunc(methods[cause], func(m string) bool { return slices.Contains(reported, m) })
		if len(fresh) == 0 {
			continue
		}
		reported = append(reported, fresh...)
		summary := "The backend of " + progress.Names(fresh, 3) + " cannot be reached."
		if examples[cause].Verdict == Partial {
			summary = "The backend of " + progress.Names(fresh, 3) + " is reached only by some connections."
		}
		f := r.findingOf(unreachableBackend, examples[cause], summary)
		if strings.Contains(cause, reach.NoService) {
			f = r.findingOf(missingService, examples[cause], "The backend of "+progress.Names(fresh, 3)+" was not checked.")
			f.Fix = "Give the cluster an emulator of that service with --other-services, or accept this doubt."
		}
		r.add(f)
	}
}

// findInnerCredentials reports a method whose backend is an API that requires credentials which the integration does not add.
func (r *review) findInnerCredentials() {
	for _, a := range r.attempts() {
		calls := a.linkedCall()
		if len(calls) == 0 || !calls[0].needsCredentials {
			continue
		}
		cause := fmt.Sprintf("%s leads to %s of %s/%s, which requires credentials that the integration does not add.",
			a.request.method, calls[0].method, r.labels.of(calls[0].api), calls[0].stage)
		fix := "If clients send a token or a key that the integration passes on, accept this doubt. An integration cannot sign a request."
		f := innerCredentials.about(r.result.String(), cause, fix)
		f.Command = r.command(a)
		r.add(f)
		return
	}
}

// failsBehindAPI reports whether the API's backend or the function of its authorizer fails on a path.
func failsBehindAPI(p *Path) bool {
	if p.Verdict == Partial {
		i := slices.Index(p.GetHops(), p.Reason)
		return slices.ContainsFunc(p.GetHops()[:i], concernsBackend)
	}
	return p.Verdict == BackendFails || p.enters && p.Verdict == Blocked && p.Reason.GetKind() == hopkind.Authorizer
}

// along returns a copy of the attempt that one of its paths explains.
func (a *attempt) along(p *Path) *attempt {
	trace := *a.Trace
	trace.Path = p
	copied := *a
	copied.Trace = &trace
	return &copied
}

// findPartialConnections reports the callers whose requests fail on some of their paths.
func (r *review) findPartialConnections() {
	var callers []string
	var example *attempt
	for _, c := range r.result.clients {
		for _, a := range slices.Concat(c.attempts, c.byName) {
			if broken := a.brokenPath(); broken != nil && !r.onlyHostsEndpoint(c) {
				callers = appendDistinct(callers, r.describeClient(c.client))
				if example == nil {
					example = a.along(broken)
				}
			}
		}
	}
	if example != nil {
		summary := "Only some connections work for " + progress.Names(callers, 3) + ". On the others,"
		r.add(r.findingOf(someConnections, example, summary))
	}
}

// findPartialConnectionsWithCredentials is like findPartialConnections, for requests that stop for lack of credentials
// before the policies decide. It reports a caller whom the policies refuse from one of its subnets, or at one of its endpoints.
func (r *review) findPartialConnectionsWithCredentials() {
	for _, c := range r.result.clients {
		for _, a := range c.attempts {
			if a.Path.Verdict != NeedsCredentials || a.brokenPath() != nil || !c.tallies[a.request.key()].summary().verdict.GetsThrough() {
				continue
			}
			if way := r.closedWay(c.client, a); way != "" {
				cause := fmt.Sprintf("Only some connections work for %s. With any credentials, the policies refuse %s %s.",
					r.describeClient(c.client), a.request.key(), way)
				f := someConnections.about(r.result.String(), cause, fixes[hopkind.Policies])
				f.Command = r.command(a)
				r.add(f)
				return
			}
		}
	}
}

// closedWay describes an address range of a client and an endpoint on the attempt's paths, between which the policies
// refuse every request. It returns "" unless they may allow requests on another of these ways.
func (r *review) closedWay(c *client, a *attempt) string {
	closed := ""
	anyIsOpen := false
	for _, p := range a.Paths {
		for _, e := range r.network.endpointsAt(p.GetAddress()) {
			if !p.enters || !slices.Contains(c.reachable().endpoints, e) {
				continue
			}
			for _, addresses := range c.ranges {
				if open := r.result.openings.of(a.request, []entrance{r.directEntrance(e, addresses)}); open.closed() {
					closed = "from " + addresses + " through the endpoint " + r.labels.of(e.GetVpcEndpointId())
				} else {
					anyIsOpen = true
				}
			}
		}
	}
	if !anyIsOpen {
		return ""
	}
	return closed
}

// brokenPath returns a path on which a request stops before the API's checks, although another path gets further. It
// returns nil if there is none.
func (a *attempt) brokenPath() *Path {
	works := func(p *Path) bool { return p.enters && (p.Verdict.GetsThrough() || p.Verdict == FailsOnAWS) }
	if !slices.ContainsFunc(a.Paths, works) {
		return nil
	}
	for _, p := range a.Paths {
		// A canary can add a method, or remove one.
		isNewMethod := p.Reason.GetKind() == hopkind.Method && len(a.stage.deployments) > 1
		isLossy := slices.ContainsFunc(p.GetHops(), (*adminv1.Hop).GetPartial)
		switch {
		case failsBehindAPI(p) || isNewMethod:
		case p.Verdict == Blocked:
			return p
		case isLossy:
			lossy := *p
			lossy.Reason = p.GetHops()[slices.IndexFunc(p.GetHops(), (*adminv1.Hop).GetPartial)]
			return &lossy
		}
	}
	return nil
}

// onlyHostsEndpoint reports whether a client is an imagined one in a subnet that seems to be reserved for an endpoint.
// Network ACLs do not apply within a subnet, so such a client reaches one interface even if it is meant to reach none.
func (r *review) onlyHostsEndpoint(c clientAtStage) bool {
	hostsEndpoint := func(other clientAtStage) bool {
		return slices.ContainsFunc(r.network.endpoints, func(e *endpoint) bool { return slices.Contains(e.GetSubnetIds(), other.Subnet) })
	}
	isIntact := func(other clientAtStage) bool {
		isBroken := func(a *attempt) bool { return a.brokenPath() != nil }
		return other.caller == c.caller && !hostsEndpoint(other) && len(other.byName) > 0 && !slices.ContainsFunc(other.byName, isBroken)
	}
	return c.caller.kind == kindVPC && hostsEndpoint(c) && slices.ContainsFunc(r.result.clients, isIntact)
}

// addDoubtsOfPaths adds the gaps on the paths of the requests that get through.
func (r *review) addDoubtsOfPaths() {
	for _, a := range r.attempts() {
		if !a.Verdict.GetsThrough() || !a.enters() {
			continue
		}
		for _, d := range a.Response.GetDoubts() {
			switch name := mark.Kind(d.GetName()); {
			case name == mark.OwnFunction || name == mark.BackendAddress && !a.callsPrivateAddress():
				// The user runs this backend in place of the real one.
				r.report.scope = appendDistinct(r.report.scope, d.GetText())
			case d.GetNeedsCookies():
				r.report.scope = appendDistinct(r.report.scope, "Clients that send cookies. "+d.GetText())
			case !r.isWarning(d.GetText()):
				f := kind{d.GetName(), doubt}.about(r.result.String(), d.GetText(), "")
				f.Command = r.command(a)
				r.add(f)
			}
		}
		r.addFailingMock(a)
		r.addPrivateBackend(a)
		if slices.ContainsFunc(a.Paths, lacksProgram) {
			r.report.scope = appendDistinct(r.report.scope, "The ports of the programs behind "+r.result.String()+", because none is running.")
		}
	}
}

// addFailingMock adds a doubt if a mock responds with a server error, which may or may not be intended.
func (r *review) addFailingMock(a *attempt) {
	m, _ := a.stage.deployments[0].methodOf(a.request)
	status := a.Path.GetStatus()
	if m.GetMethodIntegration().GetType() != "MOCK" || a.Path.GetRefusal() != nil || status < http.StatusInternalServerError {
		return
	}
	cause := fmt.Sprintf("The mock of %s responds with %d.", a.request.method, status)
	f := failingMock.about(r.result.String(), cause, "Unless that is intended, correct its statusCode or its integration responses.")
	f.Command = r.command(a)
	r.add(f)
}

func lacksProgram(p *Path) bool {
	return slices.ContainsFunc(p.GetHops(), func(h *adminv1.Hop) bool { return strings.Contains(h.GetDetail(), reach.NoProgram) })
}
