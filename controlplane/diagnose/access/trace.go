package access

import (
	"maps"
	"net/http"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// Trace is the explanation of one request to an API.
type Trace struct {
	Question *adminv1.ExplainConnectionRequest
	Response *adminv1.ExplainConnectionResponse
	Verdict  Verdict
	// Path is the path that explains the verdict. It is one of Paths, unless there is none.
	Path  *Path
	Paths []*Path
}

// Path is one way that a request can take.
type Path struct {
	*adminv1.ConnectionPath
	Verdict Verdict
	// Reason is the hop that explains the verdict. It is nil if every hop passes.
	Reason *adminv1.Hop
	// Problem explains the verdict if no hop does.
	Problem string
	// arrives is set if the request gets as far as the API, and Enters if the API is also served there.
	arrives, Enters bool
}

// Untraced returns the trace of a request that could not be followed at all.
func Untraced(verdict Verdict, problem string) *Trace {
	return &Trace{Verdict: verdict, Path: &Path{Verdict: verdict, Problem: problem}}
}

// Arrives reports whether the request gets as far as the API on any path.
func (t *Trace) Arrives() bool {
	return slices.ContainsFunc(t.Paths, func(p *Path) bool { return p.arrives })
}

// Enters is like Arrives, but also requires that the API is served there.
func (t *Trace) Enters() bool {
	return slices.ContainsFunc(t.Paths, func(p *Path) bool { return p.Enters })
}

// unaskedEdges names the edges that may serve the request but could not be asked.
func (t *Trace) unaskedEdges() []string {
	return slices.Sorted(maps.Keys(t.Response.GetUnaskedEdges()))
}

// judge turns the explanation of a request to an API into a trace. The service's verdict decides whether the request
// is reached, stopped, partly stopped or unknown. The paths only refine that verdict.
func judge(api string, response *adminv1.ExplainConnectionResponse) *Trace {
	t := &Trace{Response: response}
	var reached, stopped []*Path
	for _, path := range response.GetPaths() {
		p := judgePath(api, path)
		t.Paths = append(t.Paths, p)
		if path.GetReached() {
			reached = append(reached, p)
		} else {
			stopped = append(stopped, p)
		}
	}
	compare := func(a, b *Path) int { return a.Verdict.severity() - b.Verdict.severity() }
	switch {
	case len(t.Paths) == 0:
		t.Path = &Path{Verdict: Unchecked, Problem: "The resolver returned no result for the name."}
	case len(stopped) == 0:
		t.Path = slices.MaxFunc(reached, compare)
	default:
		// Among stopped paths, show the one that comes closest to an answer, so that "blocked" holds for all of them.
		t.Path = slices.MinFunc(stopped, compare)
	}
	switch response.GetVerdict() {
	case adminv1.Verdict_VERDICT_PARTIAL:
		t.Verdict = Partial
	case adminv1.Verdict_VERDICT_REACHED, adminv1.Verdict_VERDICT_UNCHECKED, adminv1.Verdict_VERDICT_STOPPED:
		t.Verdict = t.Path.Verdict
	default:
		t.Verdict = Unknown
	}
	return t
}

func judgePath(api string, path *adminv1.ConnectionPath) *Path {
	p := &Path{ConnectionPath: path}
	hops := path.GetHops()
	first := func(match func(*adminv1.Hop) bool) int { return slices.IndexFunc(hops, match) }
	arrival := first(func(h *adminv1.Hop) bool { return h.GetKind() == hopkind.API && h.GetSubject() == api })
	backend := first(ConcernsBackend)
	blocked := first(Blocks)
	partial := first((*adminv1.Hop).GetPartial)
	ignored := first((*adminv1.Hop).GetIgnored)
	unchecked := first((*adminv1.Hop).GetUnchecked)
	unknown := first(func(h *adminv1.Hop) bool { return h.GetReason() == hopv1.Reason_REASON_UNKNOWN_VALUE })
	// An API behind another API's integration is that API's backend, and not the one that the client calls.
	p.arrives = arrival >= 0 && (backend < 0 || arrival < backend)
	p.Enters = p.arrives && hops[arrival].GetPasses()
	// The API is known to accept the request only if every hop before its backend passes.
	doubt := first(func(h *adminv1.Hop) bool { return !h.GetPasses() || isDoubtful(h) })
	accepted := p.arrives && backend > arrival && doubt >= backend
	decide := func(verdict Verdict, hop int) {
		p.Verdict = verdict
		p.Reason = hops[hop]
	}
	switch {
	case blocked >= 0 && accepted:
		decide(BackendFails, blocked)
	case blocked >= 0 && unknown >= 0 && asksForCredentials(hops[blocked], path):
		decide(Unchecked, unknown)
	case blocked >= 0 && asksForCredentials(hops[blocked], path):
		// The same caller may get through with credentials, so "blocked" would promise too much.
		decide(NeedsCredentials, blocked)
	case blocked >= 0:
		decide(Blocked, blocked)
	case partial >= 0:
		decide(Partial, partial)
	case ignored >= 0:
		decide(FailsOnAWS, ignored)
	case unchecked >= 0 && accepted:
		decide(BackendUnchecked, unchecked)
	case unchecked >= 0:
		decide(Unchecked, unchecked)
	case !p.arrives || !path.GetReached():
		p.Verdict = Unchecked
		p.Problem = "Something other than this API answers the request."
	default:
		p.Verdict = Allowed
	}
	return p
}

func isDoubtful(h *adminv1.Hop) bool { return h.GetIgnored() || h.GetUnchecked() || h.GetPartial() }

// Blocks reports whether a hop certainly stops every request.
func Blocks(h *adminv1.Hop) bool { return !h.GetPasses() && !isDoubtful(h) }

// ConcernsBackend reports whether a hop belongs to an API's call of its backend.
func ConcernsBackend(h *adminv1.Hop) bool {
	kinds := []string{hopkind.Integration, hopkind.Permission, hopkind.Server, hopkind.Response, reach.KindLink}
	return slices.Contains(kinds, h.GetKind())
}

// asksForCredentials reports whether a hop stops a path for lack of a signature, a token or an API key.
func asksForCredentials(h *adminv1.Hop, path *adminv1.ConnectionPath) bool {
	if h.GetKind() == hopkind.Authorizer {
		// A gateway response can change the status, but not the result.
		return path.GetStatus() == http.StatusUnauthorized || path.GetRefusal().GetResult() == "unauthenticated"
	}
	return h.GetKind() == hopkind.Caller || h.GetKind() == hopkind.APIKey
}

// IsBetterThan reports whether t's host name serves the caller better than the name of another trace. A name that
// leads somewhere else, such as out of the simulated network, never wins: it would hide what blocks the API.
func (t *Trace) IsBetterThan(other *Trace) bool {
	switch {
	case t.Arrives() != other.Arrives():
		return t.Arrives()
	case t.Arrives() && t.Verdict != other.Verdict:
		return t.Verdict.IsAdmitted() || t.Verdict.severity() < other.Verdict.severity()
	case t.Verdict != other.Verdict && (t.Verdict == Unknown || other.Verdict == Unknown):
		return t.Verdict == Unknown
	}
	return t.Path.Verdict == Blocked && len(t.Path.GetHops()) > len(other.Path.GetHops())
}

// markDiverted withdraws the verdict of a path that says nothing about the intended stage.
func (t *Trace) markDiverted(p *Path) {
	p.Verdict = Unchecked
	p.Problem = "The domain name routes this request to another API or stage."
	p.Reason = nil
	p.arrives = false
	p.Enters = false
	t.Path = p
	if t.Verdict != Unknown {
		t.Verdict = Unchecked
	}
}
