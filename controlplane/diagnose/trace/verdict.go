package trace

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const reachedInPart = "Reached, as far as it was checked."

// Conclude merges the paths that end alike, and sets the verdict and the summary. The command and the console only
// display the result, so they cannot disagree.
func Conclude(response *adminv1.ExplainConnectionResponse) {
	response.Paths = mergePaths(response.GetPaths())
	var stops, unchecked []string
	reached := false
	for _, p := range response.GetPaths() {
		reached = reached || p.GetReached()
		for _, hop := range p.GetHops() {
			switch {
			case !hop.GetPasses() || hop.GetPartial():
				stops = distinct.Append(stops, hop.GetKind())
			case hop.GetUnchecked():
				unchecked = distinct.Append(unchecked, hop.GetKind())
			}
		}
	}
	where := strings.Join(stops, ", ")
	unasked := response.GetUnaskedEdges()
	switch {
	case reached && len(stops) > 0:
		response.Verdict = adminv1.Verdict_VERDICT_PARTIAL
		response.Summary = "Partly reached. Some requests are stopped at: " + where + "."
	case len(unasked) > 0:
		response.Verdict = adminv1.Verdict_VERDICT_UNKNOWN
		response.Summary = "Unknown."
		if !reached {
			response.Summary += " The paths that were followed are stopped at: " + where + "."
		}
	case !reached:
		response.Verdict = adminv1.Verdict_VERDICT_STOPPED
		response.Summary = "Not reached. Stopped at: " + where + "."
	case len(unchecked) > 0:
		response.Verdict = adminv1.Verdict_VERDICT_UNCHECKED
		response.Summary = reachedInPart
	default:
		response.Verdict = adminv1.Verdict_VERDICT_REACHED
		response.Summary = "Reached. Every hop was checked."
	}
	if len(unchecked) > 0 {
		response.Summary += " Left unchecked: " + strings.Join(unchecked, ", ") + "."
	}
	if len(unasked) > 0 {
		response.Summary += " These edges are unchecked, and may be down or serve an older version: " + ask.Listed(unasked) + "."
	}
}

// stateAssumedCredentials qualifies the verdict of a trace that was asked to pass over the checks of the caller.
func (t *trace) stateAssumedCredentials() {
	if !t.req.GetAdmitted() {
		return
	}
	if t.response.GetVerdict() == adminv1.Verdict_VERDICT_REACHED {
		t.response.Verdict = adminv1.Verdict_VERDICT_UNCHECKED
		t.response.Summary = reachedInPart
	}
	t.response.Summary += " Credentials, policies, usage plans and validators were passed over."
}

// mergePaths keeps the first of the paths to an address that end alike. The choices of a path are dropped if no other
// path to its address remains, because the choices then make no difference.
func mergePaths(paths []*adminv1.ConnectionPath) []*adminv1.ConnectionPath {
	var merged []*adminv1.ConnectionPath
	seen := map[string]bool{}
	perAddress := map[string]int{}
	for _, p := range paths {
		if key := outcomeKey(p); !seen[key] {
			seen[key] = true
			perAddress[p.GetAddress()]++
			merged = append(merged, p)
		}
	}
	for _, p := range merged {
		if perAddress[p.GetAddress()] == 1 {
			p.Choices = nil
		}
	}
	return merged
}

// outcomeKey is equal for paths that have the same address and status, and differ only in hops that simply pass.
func outcomeKey(p *adminv1.ConnectionPath) string {
	key := fmt.Appendf(nil, "%s %d", p.GetAddress(), p.GetStatus())
	for _, hop := range p.GetHops() {
		if !hop.GetPasses() || hop.GetPartial() || hop.GetUnchecked() || hop.GetIgnored() {
			key = fmt.Appendf(key, " %q", encoded(hop))
		}
	}
	return string(key)
}

// stateScope adds to the summary what the trace has examined, unless the user's target already says so.
func (t *trace) stateScope() {
	response := t.response
	switch {
	case t.target.isStage:
		response.Summary += " The request was " + cmp.Or(strings.ToUpper(t.req.GetMethod()), "GET") + " " + t.target.url.RequestURI() + "."
	case t.target.url != nil || response.GetVerdict() == adminv1.Verdict_VERDICT_STOPPED:
	case response.GetVerdict() == adminv1.Verdict_VERDICT_REACHED:
		response.Summary = "Reached. " + networkOnly
	default:
		response.Summary += " " + networkOnly
	}
}

const networkOnly = "Only the network path was examined: to include policies and backends, give a URL or API/STAGE."
