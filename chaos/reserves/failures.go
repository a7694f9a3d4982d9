package reserves

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// DoubtInnerErrors names the doubt about failures of an API that a backend calls, which the backend may hide with a fallback.
const DoubtInnerErrors = "inner-errors"

// failureKey identifies the requests of a flow that have failed with the same status.
type failureKey struct {
	flow   flowKey
	status uint32
}

// failureTally counts the failures of one period. It contains no request that the gate judges itself.
type failureTally struct {
	began time.Time
	// period is set when the tally is complete.
	period time.Duration
	// judged counts the gate's requests in the period, and suspects counts those that can have caused a new failure. In a
	// rollout, the suspects are the canary's requests.
	judged, suspects int
	// requests counts all requests to each method.
	requests map[flowKey]int
	failures map[failureKey]int
}

func newFailureTally() *failureTally {
	return &failureTally{began: time.Now(), requests: map[flowKey]int{}, failures: map[failureKey]int{}}
}

// IsFailure reports whether an API has failed to serve a request. A backend's 4xx is a regular response, unless it throttles.
func IsFailure(r *adminv1.ServedRequest) bool {
	switch requestclass.Class(r.GetClass()) {
	case requestclass.Failed, requestclass.Denied:
		// A failed check of a cache has its own doubt.
		return r.GetFailedWithout() == ""
	case requestclass.Rejected:
		return r.GetErrorStatus() == http.StatusTooManyRequests
	}
	return false
}

// add counts a group of requests as part of a flow.
func (t *failureTally) add(flow flowKey, r *adminv1.ServedRequest) {
	if _, known := t.requests[flow.method()]; known || len(t.requests) < maxFlows {
		t.requests[flow.method()] += countOf(r)
	}
	if !IsFailure(r) {
		return
	}
	key := failureKey{flow, r.GetErrorStatus()}
	if _, known := t.failures[key]; !known && len(t.failures) >= maxFlows {
		key.flow = flowKey{request: "other URLs"}
	}
	t.failures[key] += countOf(r)
}

// unexplained returns how many failures exceed those of a reference period, in which no suspect was sent.
func (t *failureTally) unexplained(key failureKey, reference *failureTally) float64 {
	seen := float64(t.failures[key])
	if reference == nil || reference.failures[key] == 0 {
		return seen
	}
	// Another client's failures grow with time, and an old deployment's failures grow with its requests.
	scale := t.period.Seconds() / reference.period.Seconds()
	if reference.judged > 0 {
		scale = max(scale, float64(t.judged)/float64(reference.judged))
	}
	expected := scale * float64(reference.failures[key])
	// Both counts are noisy. The allowance shrinks if it could hide a failure for each suspect.
	deviation := math.Sqrt(expected * (1 + scale))
	allowance := min(3*deviation, max(deviation, float64(t.suspects)/2))
	return max(0, seen-expected-allowance)
}

// addDoubts adds a doubt for each stage that has a method with too many failures. The limit is a fraction of the method's
// requests, or of the suspects if they are fewer, so that a busy client hides nothing. The reference may be nil.
func (t *failureTally) addDoubts(result *evidence.Result, limit float64, reference *failureTally) {
	total := map[flowKey]int{}
	unexplained := map[flowKey]float64{}
	for key, count := range t.failures {
		total[key.flow.method()] += count
		unexplained[key.flow.method()] += t.unexplained(key, reference)
	}
	// The largest new failure comes first, because only the first one of each stage is named.
	keys := slices.SortedFunc(maps.Keys(t.failures), func(a, b failureKey) int {
		return cmp.Or(cmp.Compare(t.unexplained(b, reference), t.unexplained(a, reference)),
			cmp.Compare(a.flow.request, b.flow.request), cmp.Compare(a.status, b.status))
	})
	found := newFindings(result)
	excused := map[string]bool{}
	for _, key := range keys {
		method := key.flow.method()
		requests := max(t.requests[method], total[method])
		accepted := limit * float64(min(requests, cmp.Or(t.suspects, requests)))
		switch {
		case unexplained[method] > accepted:
			found.add(method.stage, DoubtInnerErrors, "%d of %d requests to %s failed, for example %s. If a backend sent them, "+
				"its own responses may hide the failure. Accept this doubt if that fallback is intended.",
				total[method], requests, method.request, DescribeStatus(key.status))
		case float64(total[method]) > accepted && !excused[method.stage]:
			excused[method.stage] = true
			result.Exclude("Requests to %s failed %s, but they also failed without the requests under test.",
				method.request, DescribeStatus(key.status))
		}
	}
}

// DescribeStatus returns a phrase such as "with the status 503".
func DescribeStatus(status uint32) string {
	if status == 0 {
		return "without a complete response"
	}
	return fmt.Sprintf("with the status %d", status)
}
