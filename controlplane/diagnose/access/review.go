package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// review draws the findings from the results of one stage.
type review struct {
	// examinedBackends holds the URLs that addPrivateBackend has examined.
	examinedBackends map[string]bool
	*survey
	result *stageResult
	stage  *adminv1.CheckedStage
	report *report
}

func (r *review) run() {
	if r.findUnjudged() {
		return
	}
	r.findNobodyCanCall()
	r.findNarrowAccess()
	r.findMissingKey()
	r.findMissingKeySource()
	r.findUnsetIdentitySource()
	r.findTokenBesideSignature()
	r.findUnreachableBackends()
	r.findMissingTargets()
	r.findDivertedRequests()
	r.findRewrittenSignatures()
	r.findUntriedRules()
	r.findInnerCredentials()
	r.findPartialConnections()
	r.findPartialConnectionsWithCredentials()
	r.findDividedSubnets()
	r.findClosedDomains()
	r.findBrokenNames()
	r.findStoppedStandbyPaths()
	r.addDoubtsOfPaths()
	r.findLiteralParameters()
	r.findClosedMethods()
	r.addNotes()
	r.excludeUserPools()
}

func (r *review) add(f *adminv1.Finding) {
	f.ApiId = r.result.api.id
	isSame := func(other *adminv1.Finding) bool {
		return other.GetKind() == f.GetKind() && other.GetCause() == f.GetCause()
	}
	if !slices.ContainsFunc(r.report.findings, isSame) {
		r.report.findings = append(r.report.findings, f)
	}
}

// anyVerdict reports whether the verdict of any caller for any method matches. Preflight requests do not count.
func (r *review) anyVerdict(matches func(Verdict) bool) bool {
	isMain := func(key string) bool { return !r.result.isPreflight(key) }
	for _, c := range r.stage.GetCallers() {
		for _, m := range c.GetMethods() {
			if matches(Verdict(m.GetVerdict())) && slices.ContainsFunc(m.GetMethods(), isMain) {
				return true
			}
		}
	}
	return false
}

// hasLinkedCaller reports whether another API calls the stage. Only such a caller is no client of a trace.
func (r *review) hasLinkedCaller() bool {
	return slices.ContainsFunc(r.stage.GetCallers(), func(c *adminv1.CallerAccess) bool { return c.GetClient() == "" })
}

// attempts returns the attempts of all clients, and those that show the backends behind credentials.
func (r *review) attempts() (all []*attempt) {
	seen := map[*clientResult]bool{}
	for _, c := range r.result.clients {
		if !seen[c.clientResult] {
			seen[c.clientResult] = true
			all = append(all, c.attempts...)
		}
	}
	for _, request := range r.result.requests {
		all = append(all, r.result.backends[request.key()]...)
		all = append(all, r.result.variants[request.key()]...)
	}
	return all
}

// findUnjudged adds a doubt for the callers whose results are incomplete. It reports whether all results are unknown.
func (r *review) findUnjudged() bool {
	var unasked []string
	for _, c := range r.result.clients {
		for _, t := range c.tallies {
			unasked = appendDistinct(unasked, t.unasked...)
		}
	}
	if len(unasked) > 0 {
		r.add(r.silentEdges(r.result.String(), unasked...))
		return true
	}
	for _, c := range r.stage.GetCallers() {
		for _, m := range c.GetMethods() {
			if !Verdict(m.GetVerdict()).IsJudged() {
				cause := fmt.Sprintf("%s from %s could not be followed to its end: %s.",
					m.GetMethods()[0], c.GetCaller(), strings.TrimSuffix(m.GetDetail(), "."))
				f := notJudged.about(r.result.String(), cause, "Test this caller with real requests.")
				f.Command = m.GetCommand()
				r.add(f)
				return false
			}
		}
	}
	return false
}

// furthest returns the stopped attempt that comes closest to the API, or nil. A deployed caller is the best example.
func furthest(attempts []*attempt) (best *attempt) {
	progressOf := func(a *attempt) []int {
		hops := a.Path.GetHops()
		passed := 0
		for _, kind := range []string{hopkind.Name, reach.KindIngress, hopkind.TLS, hopkind.API, hopkind.Method} {
			if slices.ContainsFunc(hops, func(h *adminv1.Hop) bool { return h.GetKind() == kind && h.GetPasses() }) {
				passed++
			}
		}
		likely := 0
		switch c := a.client.caller; {
		case c.vpc != nil && c.kind != kindVPC:
			likely = 3
		case c.kind == kindVPC && !c.vpc.GetVpc().GetVpc().GetIsDefault():
			likely = 2
		case c.kind == kindVPC:
			likely = 1
		}
		return []int{passed, len(hops), likely}
	}
	for _, a := range attempts {
		if a.Path.Reason != nil && (best == nil || slices.Compare(progressOf(a), progressOf(best)) > 0) {
			best = a
		}
	}
	return best
}

// excludeUserPools records that the stage relies on user pools, which belong to a service that Postern lacks.
func (r *review) excludeUserPools() {
	for _, d := range r.result.deployments {
		for _, m := range d.methods {
			if len(d.authorizerOf(m).GetProviderArns()) > 0 {
				r.report.scope = appendDistinct(r.report.scope, "Whether the user pools of "+r.result.String()+" exist, and issue tokens.")
				return
			}
		}
	}
}

func (r *review) addNotes() {
	subject := r.result.String()
	a := r.result.api
	var working *attempt
	var used []*endpoint
	for _, c := range r.result.clients {
		if len(c.byName) == 0 {
			continue
		}
		if working == nil {
			working = c.byName[0]
		}
		for _, p := range c.byName[0].Paths {
			used = appendDistinct(used, r.network.endpointsAt(p.GetAddress())...)
		}
	}
	note := func(k kind, subject, cause, fix string) {
		f := k.about(subject, cause, fix)
		f.Command = r.command(working)
		r.add(f)
	}
	isCurrent := func(d *deployment) bool { return !r.EditedSince(r.View, a.record, d.id) }
	if !slices.ContainsFunc(r.result.deployments, isCurrent) {
		note(undeployedChanges, subject, "The API has saved changes that the stage "+r.result.name+" does not serve.", "Deploy the API again.")
	}
	if a.isPrivate && r.result.openings.ofStage(r.strangersEntrance()).anonymous {
		note(openToAnyVPC, subject, "Any VPC of any account could call "+subject+" without credentials, if it knows the API's ID.",
			"Add a condition on aws:SourceVpce or aws:SourceVpc to the resource policy.")
	}
	for _, e := range used {
		reachesIt := slices.ContainsFunc(r.result.clients, func(c clientAtStage) bool {
			return len(c.byName) > 0 && slices.Contains(c.reachable().endpoints, e)
		})
		if zones := e.zones(); len(zones) == 1 && reachesIt {
			name := r.labels.of(e.GetVpcEndpointId())
			note(singleZone, "endpoint "+name, "The endpoint "+name+" exists only in "+zones[0]+", so its callers fail with that zone.",
				"Add a subnet in a second zone to the endpoint.")
		}
	}
}
