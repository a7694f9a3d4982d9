package finding

import (
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// review holds what the rules know about one stage.
type review struct {
	*check
	result *access.StageResult
	// stage holds the verdicts as the user sees them.
	stage *adminv1.CheckedStage
	// closure says why nobody can call the stage. Several rules need it, and it can take a search of the policies.
	closure func() closure
}

func newReview(c *check, result *access.StageResult, stage *adminv1.CheckedStage) *review {
	r := &review{check: c, result: result, stage: stage}
	r.closure = sync.OnceValue(r.findClosure)
	return r
}

// addTo applies the rules of all rows, and adds the results to the report on the stage's API.
func (r *review) addTo(all *report) {
	isKnown := len(r.result.UnaskedEdges()) == 0
	isSpare := r.IsSpareStage(r.result.API, r.result.Name)
	for _, k := range kinds {
		if !isKnown && !k.despiteSilentEdges || isSpare && !k.despiteSpareStage {
			continue
		}
		for _, find := range k.inStage {
			all.add(k, find(r)...)
		}
	}
	if isKnown && !isSpare {
		r.addDoubtsOfTraces(all)
		r.excludeUserPools(all)
	}
}

// anyVerdict reports whether the verdict of any caller for any method matches. Preflight requests do not count.
func (r *review) anyVerdict(matches func(access.Verdict) bool) bool {
	isMain := func(key string) bool { return !r.isPreflight(key) }
	for _, c := range r.stage.GetCallers() {
		for _, m := range c.GetMethods() {
			if matches(access.Verdict(m.GetVerdict())) && slices.ContainsFunc(m.GetMethods(), isMain) {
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

// isOwnCaller reports whether a client is deployed, can call the stage, and is no backend.
func (r *review) isOwnCaller(c access.ClientAtStage) bool {
	return c.Caller.Kind != access.KindVPC && c.Caller.Kind != access.KindOutside && len(c.ByName) > 0 && !r.IsBackend(c.Client)
}

// isPreflight reports whether the requests with a Request.Key only precede others, as those of CORS do. Such requests
// do not show that anybody can use the stage.
func (r *review) isPreflight(key string) bool {
	isOptions := func(key string) bool { return strings.HasPrefix(key, "OPTIONS ") }
	return isOptions(key) && slices.ContainsFunc(r.result.Requests, func(other access.Request) bool { return !isOptions(other.Key()) })
}

// mainAttempts returns the attempts that are no preflight requests.
func (r *review) mainAttempts() []*access.Attempt {
	return slices.DeleteFunc(r.result.Attempts(), func(a *access.Attempt) bool { return r.isPreflight(a.Request.Key()) })
}

// passingAttempts returns the attempts that get past the API's checks, if need be with credentials.
func (r *review) passingAttempts() []*access.Attempt {
	return slices.DeleteFunc(r.result.Attempts(), func(a *access.Attempt) bool { return !a.Verdict.GetsThrough() || !a.Enters() })
}

// furthestStop is like stopOf, for the attempt that comes closest to the API. It returns nothing if none is stopped.
func (r *review) furthestStop(attempts []*access.Attempt, summary string) []problem {
	example := furthest(attempts)
	if example == nil {
		return nil
	}
	return []problem{r.stopOf(example, summary)}
}

// furthest returns the stopped attempt that comes closest to the API, or nil. A deployed caller is the best example.
func furthest(attempts []*access.Attempt) (best *access.Attempt) {
	progressOf := func(a *access.Attempt) []int {
		hops := a.Path.GetHops()
		passed := 0
		for _, kind := range []string{hopkind.Name, reach.KindIngress, hopkind.TLS, hopkind.API, hopkind.Method} {
			if slices.ContainsFunc(hops, func(h *adminv1.Hop) bool { return h.GetKind() == kind && h.GetPasses() }) {
				passed++
			}
		}
		likely := 0
		switch c := a.Client.Caller; {
		case c.VPC != nil && c.Kind != access.KindVPC:
			likely = 3
		case c.Kind == access.KindVPC && !c.VPC.GetVpc().GetVpc().GetIsDefault():
			likely = 2
		case c.Kind == access.KindVPC:
			likely = 1
		}
		return []int{passed, len(hops), likely}
	}
	for _, a := range attempts {
		isStopped := a.Path.Reason != nil && a.Path.Reason.GetReason() != hopv1.Reason_REASON_UNKNOWN_VALUE
		if isStopped && (best == nil || slices.Compare(progressOf(a), progressOf(best)) > 0) {
			best = a
		}
	}
	return best
}
