// Package olderhop translates the sentences of edges and nodes of earlier releases, whose hops state no reason and no
// faults. It is the only code that may search the detail of a hop. Those releases no longer change, so neither do the
// phrases here.
package olderhop

import (
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// CompleteProbe adds the missing values to the steps of an edge's dry run.
func CompleteProbe(result *edgev1.ProbeResult) {
	if result == nil || result.GetStatesReasons() {
		return
	}
	result.StatesReasons = true
	for _, step := range result.GetSteps() {
		sentence := step.GetDetail()
		if step.GetOutcome() == edgev1.StepOutcome_STEP_OUTCOME_STOPS {
			sentence = result.GetDecision().GetReason()
		}
		step.Reason, step.Faults = translate(sentence)
	}
}

// CompleteTrace adds the missing values to the hops of a node's response, which may be nil.
func CompleteTrace(response *adminv1.ExplainConnectionResponse) {
	if response.GetStatesReasons() {
		return
	}
	for _, p := range response.GetPaths() {
		for _, hop := range p.GetHops() {
			hop.Reason, hop.Faults = translate(hop.GetDetail())
		}
	}
}

var (
	faultList   = pattern.Lazy(`the faults? "(?:[^"\\]|\\.)*"(?: and "(?:[^"\\]|\\.)*")*`)
	quotedFault = pattern.Lazy(`"(?:[^"\\]|\\.)*"`)
)

// translate returns the values that one process reads in the hops of another. All other values are read only by the
// check and the console, which run in the node that has made the trace.
func translate(sentence string) (reason hopv1.Reason, faults []string) {
	if strings.HasPrefix(sentence, "the integration's mappings fail without ") {
		return hopv1.Reason_REASON_MAPPINGS_FAIL, nil
	}
	for _, literal := range quotedFault().FindAllString(faultList().FindString(sentence), -1) {
		if text, err := strconv.Unquote(literal); err == nil {
			faults = append(faults, text)
		}
	}
	return hopv1.Reason_REASON_UNSPECIFIED, faults
}
