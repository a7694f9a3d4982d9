package bench

import (
	"cmp"
	"math"
	"slices"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Report is the result of `postern api bench`.
type Report struct {
	Request string `json:"request"`
	// Saturated is true if Throughput is the highest that the edges sustained.
	Saturated  bool    `json:"saturated"`
	Throughput float64 `json:"responses_per_second"`
	// Rate is the number of requests per second at which Latency was measured.
	Rate     float64 `json:"rate"`
	Requests int     `json:"requests"`
	// Unsent counts the requests that were due, but never got a free connection.
	Unsent       int            `json:"unsent"`
	ErrorPercent float64        `json:"error_percent"`
	Latency      Latencies      `json:"latency_ms"`
	Results      []Result       `json:"results"`
	Edges        map[string]int `json:"responses_by_edge"`
	// Diverted counts, for each edge, the requests that another edge answered because that edge was gone.
	Diverted map[string]int `json:"diverted_from_edge,omitempty"`
	// Missing lists the edges that never responded.
	Missing  []string `json:"missing_edges,omitempty"`
	Failure  string   `json:"first_failure,omitempty"`
	Problems []string `json:"problems"`
	// Evidence determines the exit code.
	Evidence evidence.Result `json:"evidence"`

	// expected lists the edges that should have responded.
	expected []string
	// byAddress is true if the target is a URL whose edges are unknown, such as a load balancer's.
	byAddress bool
	// successes counts each edge's responses that were not failures.
	successes map[string]int
	// oldestVersions contains the oldest version by which each edge decided a request.
	oldestVersions map[string]uint64
	// propagation describes the newest version at the start of the run, and the edges that lacked it.
	propagation *adminv1.WaitResponse
	// canaryPercent is the share of the requests that go to the stage's canary.
	canaryPercent float64
	// usage describes the caches and limits that the successful requests have relied on.
	usage requestclass.Usage
	// failed counts the requests that were sent and failed.
	failed int
	// last is the phase in which the latency was measured.
	last *traffic.Totals
	// stall is the longest stall of a run without --rate.
	stall traffic.Stall
	// addresses describes how each address of the target treated new connections.
	addresses []traffic.AddressCheck
}

// expect records the edges that should have responded, and finds those that did not.
func (r *Report) expect(edges []string) {
	r.expected = edges
	r.Missing = slices.DeleteFunc(slices.Clone(edges), func(id string) bool { return r.Edges[id] > 0 })
}

// IsUnansweredAt reports whether a percentile of the latency falls on requests without a response, which count as the timeout.
func (r *Report) IsUnansweredAt(fraction float64) bool {
	due := float64(r.last.Requests + r.last.Unsent)
	unanswered := float64(r.last.Requests - r.last.Responses)
	return math.Ceil(fraction*due) > due-unanswered
}

// Latencies contains percentiles of the latency, in milliseconds.
type Latencies struct {
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99.9"`
	Max  float64 `json:"max"`
}

// Result counts the requests that got the same decision and status.
type Result struct {
	Decision string             `json:"decision"`
	Status   int                `json:"status,omitempty"`
	Class    requestclass.Class `json:"class"`
	Requests int                `json:"requests"`
}

// newReport combines the phases of a run. The throughput is that of the first phase, and the latency is
// that of the last phase, which ran at the given rate.
func newReport(rate float64, phases ...*traffic.Totals) *Report {
	latency := phases[len(phases)-1].Latency
	at := func(fraction float64) float64 { return calls.Milliseconds(latency.Quantile(fraction)) }
	r := &Report{
		Throughput: phases[0].Throughput(),
		Rate:       rate,
		Latency:    Latencies{P50: at(0.5), P90: at(0.9), P99: at(0.99), P999: at(0.999), Max: at(1)},
		Results:    []Result{},
		Edges:      map[string]int{},
		Diverted:   map[string]int{},
		successes:  map[string]int{},
		last:       phases[len(phases)-1],
		// An edge's version never goes back.
		oldestVersions: phases[0].OldestVersions,
	}
	results := map[traffic.Result]int{}
	for _, phase := range phases {
		r.Requests += phase.Requests
		r.Unsent += phase.Unsent
		r.Failure = cmp.Or(r.Failure, phase.Failure)
		for result, n := range phase.Results {
			results[result] += n
		}
		for edge, n := range phase.Diverted {
			r.Diverted[edge] += n
		}
		for edge, n := range phase.Edges {
			r.Edges[edge] += n
			r.successes[edge] += phase.Successes[edge]
		}
	}
	for result, n := range results {
		r.Results = append(r.Results, Result{Decision: result.Decision, Status: result.Status, Class: result.Class, Requests: n})
		if result.Class.IsError() {
			r.failed += n
		}
	}
	slices.SortFunc(r.Results, func(a, b Result) int {
		return cmp.Or(cmp.Compare(a.Decision, b.Decision), cmp.Compare(a.Status, b.Status), cmp.Compare(a.Class, b.Class))
	})
	r.ErrorPercent = 100 * float64(r.failed+r.Unsent) / float64(max(r.Requests+r.Unsent, 1))
	return r
}
