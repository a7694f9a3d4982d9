package access

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// Attempt is the dry run of one request.
type Attempt struct {
	*Trace
	Client  *Client
	Stage   *Stage
	Name    Name
	Request Request
	// NameWorks is set for an attempt in ClientResult.ByName that gets as far as the best name does.
	NameWorks bool
	// Standby is set for an attempt in ClientResult.ByName whose name can fail over. It follows every address of the name.
	Standby *Attempt
}

// WorksByOwnName reports whether an attempt in ClientResult.ByName works without a header that names the API.
func (a *Attempt) WorksByOwnName() bool {
	return a.NameWorks && !a.Name.isShared
}

// passes reports whether the API accepts the request on any path.
func (a *Attempt) passes() bool {
	return slices.ContainsFunc(a.Paths, func(p *Path) bool {
		return p.Enters && (p.Verdict.IsAdmitted() || p.Verdict == FailsOnAWS || p.Verdict == Partial)
	})
}

// StoppedAt returns the kind of the hop that explains the attempt's verdict, or "".
func (a *Attempt) StoppedAt() string { return a.Path.Reason.GetKind() }

// AssumesPublicHost reports whether the simulated DNS lacks the attempt's name, and the trace has taken it for that of a
// host on the internet. The hops then say nothing about the name's real address.
func (a *Attempt) AssumesPublicHost() bool {
	return a.Path.GetAddress() == a.Name.Host && a.StoppedAt() != hopkind.Name
}

// isRefusedCaller reports whether only the caller's identity or the policies have stopped the request.
func (a *Attempt) isRefusedCaller() bool {
	return a.Path.Enters && (a.Path.Verdict == NeedsCredentials || a.Path.Verdict == Blocked && a.StoppedAt() == hopkind.Policies)
}

// IsRefusedByPolicies reports whether the request arrives at the API, and the policies refuse it.
func (a *Attempt) IsRefusedByPolicies() bool {
	return a.isRefusedCaller() && a.StoppedAt() == hopkind.Policies
}

// ReachesOtherAPI reports whether the request is served by another API than that of the attempt's stage.
func (a *Attempt) ReachesOtherAPI() bool {
	return slices.ContainsFunc(a.Path.GetHops(), func(h *adminv1.Hop) bool {
		return h.GetKind() == hopkind.API && h.GetPasses() && h.GetSubject() != a.Stage.API.ID
	})
}

// matchedMethod names the method that the API has chosen for the request. It returns "" if there is none.
func (a *Attempt) matchedMethod() string {
	return a.hopAfter(a.Stage.API.ID, hopkind.Method).GetSubject()
}

// hopAfter returns the first hop of a kind that follows the hop of an API on any path, or nil.
func (a *Attempt) hopAfter(api, kind string) *adminv1.Hop {
	for _, p := range a.Paths {
		arrived := false
		for _, h := range p.GetHops() {
			if arrived && h.GetKind() == kind {
				return h
			}
			arrived = arrived || h.GetKind() == hopkind.API && h.GetSubject() == api
		}
	}
	return nil
}

// String describes the request, such as "GET /prod/pets from subnet-1".
func (a *Attempt) String() string {
	words := []string{a.Request.Verb, "/" + a.Stage.Name + a.Request.path}
	switch {
	case a.Client.HasOtherGroups():
		words = append(words, "from", a.Client.Subnet, "with other security groups")
	case a.Client.Subnet != "":
		words = append(words, "from", a.Client.Subnet)
	case a.Client.Caller.Kind != KindInternet:
		words = append(words, "from the", a.Client.Caller.String())
	}
	if len(a.Request.headers) > 0 && a.Request.Method == (Method{}) {
		words = append(words, "with a certain", strings.Join(slices.Sorted(maps.Keys(a.Request.headers)), " and "))
	}
	return strings.Join(words, " ")
}

// explainExample returns the Explainer for a request that the check has made up. The request has no body, no token and
// arbitrary path parameters, so some of the reasons why it stops say nothing about real requests.
func (s *Survey) explainExample(r Request) Explainer {
	return func(request *adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error) {
		response, err := s.Explain(request)
		if err != nil {
			return nil, err
		}
		reached := false
		stopped := false
		for _, p := range response.GetPaths() {
			s.discountExample(p, r)
			reached = reached || p.GetReached()
			stopped = stopped || !p.GetReached() || slices.ContainsFunc(p.GetHops(), (*adminv1.Hop).GetPartial)
		}
		switch {
		case reached && stopped:
			response.Verdict = adminv1.Verdict_VERDICT_PARTIAL
		case len(response.GetUnaskedEdges()) > 0:
			response.Verdict = adminv1.Verdict_VERDICT_UNKNOWN
		case reached:
			response.Verdict = adminv1.Verdict_VERDICT_UNCHECKED
		default:
			response.Verdict = adminv1.Verdict_VERDICT_STOPPED
		}
		return response, nil
	}
}

// discountExample rewrites the hops of a path that depend on the content of a made-up request.
func (s *Survey) discountExample(p *adminv1.ConnectionPath, r Request) {
	inBackend := false
	for i, h := range p.GetHops() {
		inBackend = inBackend || ConcernsBackend(h)
		kind := h.GetKind()
		switch {
		case h.GetUnchecked() && (kind == hopkind.Validator || kind == hopkind.Throttle || kind == hopkind.Cache):
			// These steps pass a request with the right body, at the right moment.
			h.Unchecked = false
		case h.GetUnchecked() && !inBackend && (kind == hopkind.Authorizer || kind == hopkind.APIKey):
			// Only a caller with the right credentials passes.
			h.Unchecked = false
			h.Passes = false
			p.Hops = p.GetHops()[:i+1]
			p.Reached = false
			p.Status = http.StatusUnauthorized
			return
		case inBackend && Blocks(h) && (isBackendsChoice(h, p, r) || s.awaitsTargets(h)):
			h.Passes = true
			h.Unchecked = true
			p.Reached = true
		}
	}
}

// isBackendsChoice reports whether a hop behind an API stops a request although the backend is in order.
func isBackendsChoice(h *adminv1.Hop, p *adminv1.ConnectionPath, r Request) bool {
	switch h.GetKind() {
	case hopkind.Response:
		// A mock can return an error status on purpose.
		return p.GetRefusal() == nil && h.GetReason() == hopv1.Reason_REASON_ERROR_STATUS
	case hopkind.Method, reach.KindRule:
		return strings.Contains(r.Method.Path, "{") || r.Method.Verb == "ANY"
	case hopkind.Validator:
		return true
	case hopkind.Permission:
		if r.fillsBackendPath && h.GetReason() == hopv1.Reason_REASON_NO_OBJECT {
			return true
		}
	}
	// An instance has no virtual machine, so its program runs only if the user starts it.
	return asksForCredentials(h, p) || h.GetReason() == hopv1.Reason_REASON_NO_PROGRAM
}

// Along returns a copy of the attempt that one of its paths explains.
func (a *Attempt) Along(p *Path) *Attempt {
	trace := *a.Trace
	trace.Path = p
	copied := *a
	copied.Trace = &trace
	return &copied
}

// LacksProgram reports whether the path ends at an instance at which no program runs.
func (p *Path) LacksProgram() bool {
	return slices.ContainsFunc(p.GetHops(), func(h *adminv1.Hop) bool { return h.GetReason() == hopv1.Reason_REASON_NO_PROGRAM })
}

// LacksService reports whether the backend is an AWS service that this cluster does not have, and so could not be checked.
func (a *Attempt) LacksService() bool {
	return a.Path.Reason.GetReason() == hopv1.Reason_REASON_NO_SERVICE
}
