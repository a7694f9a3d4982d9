package rollout

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

type routes = []*edgev1.RouteCounts

// sampleOf returns the sample of some counts. Counts that name one method have that method in both deployments.
func sampleOf(r routes) (s sample) {
	for _, counts := range r {
		if counts.GetStageRoute() == "" && counts.GetCanaryRoute() == "" {
			counts.StageRoute = counts.GetRoute()
			counts.CanaryRoute = counts.GetRoute()
		}
	}
	s.add(&edgev1.DeploymentCounts{Routes: r}, nil)
	return s
}

func TestChance(t *testing.T) {
	// In Fisher's tea-tasting experiment, three or more of four right guesses have a probability of 17/70.
	if got := chance(rate{1, 4}, rate{3, 4}); math.Abs(got-17.0/70) > 1e-9 {
		t.Errorf("got %v, want 17/70", got)
	}
	if got := chance(rate{0, 1e9}, rate{1e6, 1e7}); !(got < convincing) {
		t.Errorf("large counts give %v", got)
	}
}

func TestJudge(t *testing.T) {
	flawless := routes{{Route: "GET /a", Requests: 2000}}
	for _, tt := range []struct {
		name          string
		before, after routes
		tolerance     float64
		// These are parts of the expected verdict's fields.
		worse, undecided, doubt string
	}{
		{name: "exactly enough", before: flawless, after: routes{{Route: "GET /a", Requests: 100}}},
		{name: "one too few", before: flawless, after: routes{{Route: "GET /a", Requests: 99}}, undecided: "99 of the 100"},
		{name: "no traffic", undecided: "0 of the 100"},
		{name: "nothing to compare with", after: flawless, undecided: "the old deployment has served no request"},
		{
			name:      "both deny everything",
			before:    routes{{Route: "GET /a", Requests: 9000, Denied: 9000}},
			after:     routes{{Route: "GET /a", Requests: 900, Denied: 900}},
			undecided: "0 of the 100",
		},
		{name: "one failure", before: flawless, after: routes{{Route: "GET /a", Requests: 1, Failed: 1}}, undecided: "0 of"},
		{
			name: "four failures", before: flawless, after: routes{{Route: "GET /a", Requests: 4, Failed: 4}},
			worse: "5xx responses of GET /a rose",
		},
		{name: "a suspicious rise", before: flawless, after: routes{{Route: "GET /a", Requests: 400, Failed: 3}}, doubt: "5xx"},
		{name: "a removed method", before: flawless, after: routes{{Requests: 9, Denied: 9}}, worse: "denials rose"},
		{name: "404", before: flawless, after: routes{{Route: "GET /a", Requests: 9, Rejected: 9}}, worse: "4xx and 5xx"},
		{name: "302", before: flawless, after: routes{{Route: "GET /a", Requests: 9, Redirected: 9}}, worse: "redirects"},
		{
			name:   "a method that has always redirected",
			before: routes{{Route: "GET /a", Requests: 2000, Redirected: 2000}},
			after:  routes{{Route: "GET /a", Requests: 200, Redirected: 200}},
		},
		{
			name:      "the tolerance applies to a method's own requests",
			before:    routes{flawless[0], {Route: "GET /b", Requests: 20}},
			after:     routes{flawless[0], {Route: "GET /b", Requests: 20, Rejected: 20}},
			tolerance: 0.1,
			worse:     "of GET /b rose",
		},
		{
			name:   "a proxy resource takes over",
			before: routes{flawless[0], {StageRoute: "GET /b", CanaryRoute: "ANY /{p+}", Requests: 20}},
			after:  routes{flawless[0], {StageRoute: "GET /b", CanaryRoute: "ANY /{p+}", Requests: 9, Rejected: 9}},
			worse:  "GET /b (which now matches ANY /{p+})",
		},
		{
			name:      "noisy rates need more requests",
			before:    routes{{Route: "GET /a", Requests: 4000, Denied: 1600}},
			after:     routes{{Route: "GET /a", Requests: 200, Denied: 80}},
			undecided: "a rise of denials",
		},
		{
			name:   "newly allowed callers do not hide newly denied callers",
			before: routes{{Route: "GET /a", Requests: 20000, Denied: 2000}},
			after:  routes{{Route: "GET /a", Requests: 1000, Denied: 50, NewlyDenied: 50}},
			worse:  "the old policy allows",
		},
		{
			name:   "a repaired method does not hide a broken method",
			before: routes{{Route: "GET /a", Requests: 9000, Failed: 900}, {Route: "GET /b", Requests: 9000}},
			after:  routes{{Route: "GET /a", Requests: 900}, {Route: "GET /b", Requests: 900, Failed: 50}},
			worse:  "5xx responses of GET /b rose",
		},
		{
			name:   "a renamed method keeps its failures",
			before: routes{{Route: "GET /{id}", Requests: 20000, Failed: 200}},
			after:  routes{{Route: "GET /{key}", Requests: 1000, Failed: 10}},
		},
		{
			name:      "intended denials within the tolerance",
			before:    flawless,
			after:     routes{{Route: "GET /a", Requests: 500, Denied: 25, NewlyDenied: 25}},
			tolerance: 0.1,
		},
		{
			name:      "denials beyond the tolerance",
			before:    flawless,
			after:     routes{{Route: "GET /a", Requests: 500, Denied: 100, NewlyDenied: 100}},
			tolerance: 0.1,
			worse:     "the old policy allows",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Limits{MinRequests: 100, Tolerance: tt.tolerance}.judge(sampleOf(tt.before), sampleOf(tt.after))
			matches := func(got, want string) bool { return (got == "") == (want == "") && strings.Contains(got, want) }
			if !matches(got.worse, tt.worse) || !matches(got.undecided, tt.undecided) || !matches(got.doubt, tt.doubt) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

// TestErrorRates simulates steps that are judged after every poll, as real steps are.
func TestErrorRates(t *testing.T) {
	const steps, requestsPerPoll = 400, 50
	limits := Limits{MinRequests: 100}
	random := rand.New(rand.NewPCG(1, 2))
	// reverts runs a step at 25% until it is decided.
	reverts := func(oldRate, newRate float64) bool {
		before, after := &edgev1.RouteCounts{Route: "GET /"}, &edgev1.RouteCounts{Route: "GET /"}
		for {
			for range requestsPerPoll {
				counts, failures := before, oldRate
				if random.Float64() < 0.25 {
					counts, failures = after, newRate
				}
				counts.Requests++
				if random.Float64() < failures {
					counts.Failed++
				}
			}
			if v := limits.judge(sampleOf(routes{before}), sampleOf(routes{after})); v.worse != "" || v == (verdict{}) {
				return v.worse != ""
			}
		}
	}
	for _, old := range []float64{0, 0.02, 0.3} {
		falseAlarms, falsePasses := 0, 0
		for range steps {
			if reverts(old, old) {
				falseAlarms++
			}
			if !reverts(old, old+limits.margin()) {
				falsePasses++
			}
		}
		t.Logf("old rate %v: %d false alarms and %d false passes in %d steps", old, falseAlarms, falsePasses, steps)
		if falseAlarms > steps/100 || falsePasses > steps/50 {
			t.Errorf("old rate %v: too many wrong verdicts", old)
		}
	}
}

func TestHanging(t *testing.T) {
	before := sample{Counts: Counts{Requests: 2000}, pending: 20}
	if hanging(before, sample{Counts: Counts{Requests: 100}, pending: 1}) {
		t.Error("an equal share of pending requests counts as hanging")
	}
	if !hanging(before, sample{Counts: Counts{Requests: 100}, pending: 10}) {
		t.Error("a tenfold share of pending requests does not count as hanging")
	}
}

func TestLostMaskIsWorse(t *testing.T) {
	busy := &edgev1.RouteCounts{Route: "GET /a", Requests: 500}
	before := sampleOf(routes{busy, {Requests: 200, Denied: 200, Masked: 200}})
	after := sampleOf(routes{busy, {Requests: 200, Denied: 200}})
	if got := (Limits{MinRequests: 100}).judge(before, after); !strings.Contains(got.worse, "statuses other than 2xx") {
		t.Errorf("refusals that had the status 200 now have 403: got %+v, want a regression", got)
	}
}

func TestUnanswered(t *testing.T) {
	busy := &edgev1.RouteCounts{Route: "GET /busy", Requests: 500, Pending: 3}
	if key, found := unanswered(sampleOf(routes{busy})); found {
		t.Errorf("unanswered() = %v, want nothing for a method that finishes requests", key)
	}
	if key, _ := unanswered(sampleOf(routes{busy, {Route: "GET /rare", Pending: 1}})); key.new != "GET /rare" {
		t.Errorf("unanswered() = %v, want GET /rare", key)
	}
}
