package console

import (
	"maps"
	"net/http"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// mapVerdict summarizes a traced request.
type mapVerdict struct {
	// Label is the verdict in a table's cell, and Headline is the verdict above the map.
	Label, Headline string
	// Class is "good", "warn" or "bad".
	Class string
	// severity orders the verdicts from the best to the worst.
	severity int
	// admitted is set if the API is known to accept the request, so that no other host name would do better.
	admitted bool
}

var (
	verdictAllowed          = mapVerdict{"Allowed", "The request is allowed", "good", 0, true}
	verdictBackendUnchecked = mapVerdict{"Backend not checked", "The API accepts the request. Its backend was not checked", "warn", 1, true}
	verdictPartial          = mapVerdict{"Partly allowed", "Some requests get through, and others are stopped", "warn", 2, false}
	verdictUnknown          = mapVerdict{"Unknown", "The result is unknown, because not every edge could be asked", "warn", 3, false}
	verdictUnchecked        = mapVerdict{"Not checked", "The request could not be checked completely", "warn", 4, false}
	verdictFailsOnAWS       = mapVerdict{"Fails on AWS", "The request passes here, but would fail on AWS", "warn", 5, false}
	verdictNeedsCredentials = mapVerdict{"Needs credentials", "The request reaches the API, but lacks credentials", "warn", 6, false}
	verdictBackendFails     = mapVerdict{"Backend fails", "The API accepts the request, but cannot reach its backend", "bad", 7, true}
	verdictBlocked          = mapVerdict{"Blocked", "The request is blocked", "bad", 8, false}
	verdictUndeployed       = mapVerdict{"Not deployed", "The API has no stage, so it cannot be called", "bad", 9, false}
)

// judge turns the explanation of a request to an API into a trace. The service's verdict decides whether the request
// is reached, stopped, partly stopped or unknown. The paths only refine that verdict.
func judge(api string, answer *adminv1.ExplainConnectionResponse) *mapTrace {
	t := &mapTrace{Summary: answer.GetSummary(), unasked: slices.Sorted(maps.Keys(answer.GetUnaskedEdges()))}
	var reached, stopped []*mapPath
	for _, path := range answer.GetPaths() {
		p := judgePath(api, path)
		t.paths = append(t.paths, p)
		if path.GetReached() {
			reached = append(reached, p)
		} else {
			stopped = append(stopped, p)
		}
	}
	bySeverity := func(a, b *mapPath) int { return a.Verdict.severity - b.Verdict.severity }
	switch {
	case len(t.paths) == 0:
		t.Path = &mapPath{Verdict: verdictUnchecked, Problem: "The resolver returned no result for the name."}
	case len(stopped) == 0:
		t.Path = slices.MaxFunc(reached, bySeverity)
	default:
		// Among stopped paths, show the one that comes closest to an answer, so that "Blocked" holds for all of them.
		t.Path = slices.MinFunc(stopped, bySeverity)
	}
	switch answer.GetVerdict() {
	case adminv1.Verdict_VERDICT_PARTIAL:
		t.Verdict = verdictPartial
	case adminv1.Verdict_VERDICT_REACHED, adminv1.Verdict_VERDICT_UNCHECKED, adminv1.Verdict_VERDICT_STOPPED:
		t.Verdict = t.Path.Verdict
	default:
		t.Verdict = verdictUnknown
	}
	return t
}

func judgePath(api string, path *adminv1.ConnectionPath) *mapPath {
	p := &mapPath{Address: path.GetAddress(), Choices: path.GetChoices()}
	for _, hop := range path.GetHops() {
		p.Hops = append(p.Hops, mapHop{Hop: hop})
	}
	for _, evidence := range path.GetRefusal().GetPolicies() {
		if evidence.GetDecided() {
			p.NearMisses = append(p.NearMisses, evidenceOf(evidence).NearMisses...)
		}
	}
	first := func(match func(mapHop) bool) int { return slices.IndexFunc(p.Hops, match) }
	arrival := first(func(h mapHop) bool { return h.GetKind() == hopkind.API && h.GetSubject() == api })
	backend := first(mapHop.concernsBackend)
	blocked := first(func(h mapHop) bool { return h.Class() == "bad" })
	partial := first(mapHop.GetPartial)
	ignored := first(mapHop.GetIgnored)
	unchecked := first(mapHop.GetUnchecked)
	p.arrives = arrival >= 0
	p.enters = p.arrives && p.Hops[arrival].GetPasses()
	// The API is known to accept the request only if every hop before its backend passes.
	doubt := first(func(h mapHop) bool { return h.Class() != "good" })
	accepted := p.arrives && backend > arrival && doubt >= backend
	decide := func(verdict mapVerdict, hop int) {
		p.Verdict = verdict
		p.Reason = &p.Hops[hop]
	}
	switch {
	case blocked >= 0 && accepted:
		decide(verdictBackendFails, blocked)
	case blocked >= 0 && p.Hops[blocked].asksForCredentials(path):
		// The same caller may get through with credentials, so "Blocked" would promise too much.
		decide(verdictNeedsCredentials, blocked)
	case blocked >= 0:
		decide(verdictBlocked, blocked)
	case partial >= 0:
		decide(verdictPartial, partial)
	case ignored >= 0:
		decide(verdictFailsOnAWS, ignored)
	case unchecked >= 0 && accepted:
		decide(verdictBackendUnchecked, unchecked)
	case unchecked >= 0:
		decide(verdictUnchecked, unchecked)
	case !p.arrives || !path.GetReached():
		p.Verdict = verdictUnchecked
		p.Problem = "Something other than this API answers the request."
	default:
		p.Verdict = verdictAllowed
	}
	return p
}

func (h mapHop) concernsBackend() bool {
	kinds := []string{hopkind.Integration, hopkind.Permission, hopkind.Server, hopkind.Response, reach.KindLink}
	return slices.Contains(kinds, h.GetKind())
}

// asksForCredentials reports whether the hop stops a path for lack of a signature, a token or an API key.
func (h mapHop) asksForCredentials(path *adminv1.ConnectionPath) bool {
	if h.GetKind() == hopkind.Authorizer {
		// A gateway response can change the status, but not the result.
		return path.GetStatus() == http.StatusUnauthorized || path.GetRefusal().GetResult() == "unauthenticated"
	}
	return h.GetKind() == hopkind.Caller || h.GetKind() == hopkind.APIKey
}

// betterThan reports whether t's host name serves the caller better than the name of another trace. A name that
// leads somewhere else, such as out of the simulated network, never wins: it would hide what blocks the API.
func (t *mapTrace) betterThan(other *mapTrace) bool {
	switch {
	case t.arrives() != other.arrives():
		return t.arrives()
	case t.arrives() && t.Verdict != other.Verdict:
		return t.Verdict.admitted || t.Verdict.severity < other.Verdict.severity
	case t.Verdict != other.Verdict && (t.Verdict == verdictUnknown || other.Verdict == verdictUnknown):
		return t.Verdict == verdictUnknown
	}
	return t.Path.Verdict == verdictBlocked && len(t.Path.Hops) > len(other.Path.Hops)
}
