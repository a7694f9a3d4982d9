package olderhop

import (
	"slices"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

func TestSentencesOfOlderNodes(t *testing.T) {
	for sentence, want := range map[string][]string{
		`the fault "zone a down" is in force`:                            {"zone a down"},
		`the faults "link a b cut" and "link a c cut" are in force`:      {"link a b cut", "link a c cut"},
		`500: "f" fails: the fault "function \"f g\" down" is in force.`: {`function "f g" down`},
		`no rule allows "the fault"`:                                     nil,
	} {
		for _, isOlder := range []bool{true, false} {
			hop := &adminv1.Hop{Detail: sentence}
			paths := []*adminv1.ConnectionPath{{Hops: []*adminv1.Hop{hop}}}
			CompleteTrace(&adminv1.ExplainConnectionResponse{Paths: paths, StatesReasons: !isOlder})
			if !isOlder {
				want = nil
			}
			if !slices.Equal(hop.GetFaults(), want) || hop.GetReason() != hopv1.Reason_REASON_UNSPECIFIED {
				t.Errorf("older: %t: got %v, want no reason and the faults %q", isOlder, hop, want)
			}
		}
	}
}

func TestSentencesOfOlderEdges(t *testing.T) {
	for _, isOlder := range []bool{true, false} {
		mapped := &edgev1.StepResult{Detail: "the integration's mappings fail without the body: bad JSON"}
		stopped := &edgev1.StepResult{Outcome: edgev1.StepOutcome_STEP_OUTCOME_STOPS}
		CompleteProbe(&edgev1.ProbeResult{
			StatesReasons: !isOlder,
			Steps:         []*edgev1.StepResult{mapped, stopped},
			Decision:      &edgev1.Decision{Reason: `the authorizer fails: the fault "function f down" is in force`},
		})
		hasReason := mapped.GetReason() == hopv1.Reason_REASON_MAPPINGS_FAIL
		hasFault := slices.Equal(stopped.GetFaults(), []string{"function f down"})
		if hasReason != isOlder || hasFault != isOlder {
			t.Errorf("older: %t: got %v and %v, want values only for an older edge", isOlder, mapped, stopped)
		}
	}
}
