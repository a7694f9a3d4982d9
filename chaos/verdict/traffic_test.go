package verdict

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

// fastClock is a scheduler whose time passes only in pauses, which return at once.
type fastClock struct {
	sched.Goroutines
	elapsed atomic.Int64
}

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Now advances the time slightly, so that successive events have an order.
func (c *fastClock) Now() time.Time {
	return epoch.Add(time.Duration(c.elapsed.Add(int64(time.Microsecond))))
}

// Go finishes a task before it returns, so that a step in the background has a definite time.
func (c *fastClock) Go(task func()) { task() }

func (c *fastClock) Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int {
	if d < 0 {
		return c.Goroutines.Wait(ctx, d, on...)
	}
	c.elapsed.Add(int64(d))
	return sched.Late
}

// healthy is a cluster in which every fault hits, and no counted request fails.
type healthy struct {
	quiet
	clock *fastClock
}

func (healthy) CallStats(string, calls.Window) calls.Stats { return calls.Stats{Calls: 1} }

func (h healthy) InjectFault(_ context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	injection := &runner.Injection{Fault: f, Began: h.clock.Now()}
	if lasts == 0 {
		lasts = time.Hour
	}
	injection.RecordEnd(injection.Began.Add(lasts), 1)
	return injection, nil
}

// requests returns five requests per second between two times, which are in seconds since the start of the run.
func requests(from, to time.Duration) (busy []usertraffic.Period) {
	for at := from * time.Second; at < to*time.Second; at += 200 * time.Millisecond {
		busy = append(busy, usertraffic.Period{From: epoch.Add(at), To: epoch.Add(at + time.Millisecond)})
	}
	return busy
}

func TestTrafficEvidence(t *testing.T) {
	const (
		program    = "extensions: [{name: postern, programs: [{name: client, path: sleep, arguments: [60]}]}]\n"
		own        = "{type: probe, name: own, tolerance: [0, 1], provider: {type: postern, errors: own}}"
		edges      = "{type: probe, name: edges, tolerance: [0, 1], provider: {type: postern, errors: edges}}"
		latency    = "{type: probe, name: latency, tolerance: [0, 9], provider: {type: postern, latency: own p99}}"
		up         = "{type: probe, name: up, tolerance: 200, provider: {type: http, url: 'URL'}}"
		upAndWait  = "{type: probe, name: up, pauses: {after: 2}, provider: {type: http, url: 'URL'}}"
		wait       = "{type: probe, name: wait, pauses: {after: 5}, provider: {type: postern, errors: nodes}}"
		background = "{type: action, name: client, background: true, provider: {type: http, url: 'URL/background'}}"
		deploy     = "{type: action, name: deploy, provider: {type: process, path: sleep, arguments: [0]}}"
		deployed   = "{type: action, name: deploy, pauses: {after: 2}, provider: {type: process, path: sleep, arguments: [0]}}"
		slow       = "provider: {type: postern, fault: 'backend b:80 slow 1ms'"
		// These faults begin one second into the run.
		fault0s = "{type: action, name: break, pauses: {before: 1}, " + slow + "}}"
		fault2s = "{type: action, name: break, pauses: {before: 1, after: 2}, " + slow + "}}"
		fault9s = "{type: action, name: break, pauses: {before: 1, after: 9}, " + slow + "}}"
		ended   = "{type: action, name: break, pauses: {before: 1, after: 2}, " + slow + ", for: 2s}}"
	)
	method := func(steps ...string) string { return "method: [" + strings.Join(steps, ", ") + "]\n" }
	hypothesis := func(probes ...string) string {
		return "steady-state-hypothesis: {title: h, probes: [" + strings.Join(probes, ", ") + "]}\n"
	}
	steady := requests(0, 12)
	polled := method(fault0s, upAndWait, upAndWait, upAndWait, upAndWait)
	for name, c := range map[string]struct {
		text   string
		client []usertraffic.Period
		gaps   []usertraffic.Gap
		// want is the exit code, and observed is true if the run may claim that it saw the user's requests.
		want     int
		observed bool
		says     string
	}{
		"a steady client":          {text: program + hypothesis(up, own) + method(fault9s), client: steady, observed: true},
		"a client beside probes":   {text: program + hypothesis(own) + polled, client: steady, observed: true},
		"an undeclared client":     {text: hypothesis(edges) + method(fault9s), client: steady, observed: true},
		"a probe at the end":       {text: program + method(own, fault2s, own, latency), client: steady, observed: true},
		"a probe after the fault":  {text: program + method(ended, own, wait), client: steady, observed: true},
		"only the load":            {text: hypothesis(edges) + method(fault9s), says: "No request of your own clients"},
		"the load and a probe":     {text: hypothesis(up, edges) + method(fault9s), says: "No separate client"},
		"probes as the client":     {text: hypothesis(own) + polled, says: "No separate client"},
		"one probe as the client":  {text: hypothesis(up, own) + method(fault9s), want: 2, says: "for 9 s of the step"},
		"a probe before the fault": {text: program + method(own, fault2s), client: steady, want: 2, says: `before the step "break"`},
		"a probe before an action": {text: program + method(fault2s, own, deploy), client: steady, want: 2, says: `step "deploy"`},
		"a probe right after one":  {text: program + method(fault2s, deploy, own), client: steady, want: 2, says: "could affect"},
		"a client that ends first": {text: program + method(fault2s, deployed, own), client: requests(0, 3), want: 2, says: `step "deploy"`},
		"a pause after an action":  {text: program + method(fault2s, deployed, own), client: steady, observed: true},
		"a probe early in a fault": {text: program + method(fault2s, own, wait), client: steady, want: 2, says: "for 5.0 s after"},
		"only latency afterwards":  {text: program + method(own, fault2s, latency), client: steady, want: 2, says: `probe "own" may`},
		"a probe hides absence":    {text: program + hypothesis(up, own) + method(fault2s), want: 2, says: `attributed to "client"`},
		"an absent program":        {text: program + hypothesis(edges) + method(fault2s), want: 2, says: `attributed to "client"`},
		"an absent step":           {text: hypothesis(edges) + method(fault2s, background), want: 2, says: `attributed to "client"`},
		"probes hide silence":      {text: program + hypothesis(own) + polled, client: requests(0, 2), want: 2, says: "stopped reaching"},
		"a client that ends early": {text: hypothesis(up, own) + method(fault2s), client: requests(0, 1), want: 2, says: "while the step"},
		"a late client":            {text: hypothesis(own) + method(fault9s), client: requests(8, 12), want: 2, says: "for 7 s of"},
		"an edge that is silent": {
			text: hypothesis(own) + method(fault2s), client: steady, want: 2, says: "edge1 was silent",
			gaps: []usertraffic.Gap{{Period: steady[0], Edge: "edge1", Why: "edge1 was silent"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			clock := &fastClock{}
			probed := make(chan usertraffic.Period, 100)
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				// The requests of the background step never reach an edge.
				if r.URL.Path != "/background" {
					probed <- usertraffic.Period{From: clock.Now(), To: clock.Now()}
				}
			}))
			defer server.Close()
			e, problems := experiment.Parse([]byte("title: t\n" + strings.ReplaceAll(c.text, "URL", server.URL)))
			if len(problems) > 0 {
				t.Fatalf("parse the experiment: got %v, want no errors", problems)
			}
			j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: healthy{clock: clock}, Observer: healthy{}, Sched: clock})
			if err != nil {
				t.Fatalf("run the experiment: got %v, want no error", err)
			}
			busy := slices.Clone(c.client)
			for len(probed) > 0 {
				busy = append(busy, <-probed)
			}
			slices.SortFunc(busy, func(a, b usertraffic.Period) int { return a.From.Compare(b.From) })
			seen := &usertraffic.Coverage{Requests: len(busy), Gaps: c.gaps}
			if len(busy) > 0 {
				seen.Flows = []usertraffic.Flow{{Name: "from vpc-1", Busy: busy}}
			}
			got := ComputeOutcome(e, j, nil, Config{Traffic: seen})
			text := fmt.Sprint(got.Sentence, got.Evidence.NotCovered)
			if got.ExitCode != c.want || !strings.Contains(text, c.says) {
				t.Errorf("outcome: got exit code %d and %s, want %d and %q", got.ExitCode, text, c.want, c.says)
			}
			observed := slices.ContainsFunc(got.Evidence.Requirements, func(r *evidence.Requirement) bool {
				return r.Text == trafficRequirement && r.Status == evidence.Observed
			})
			if observed != c.observed {
				t.Errorf("the run claims to have seen the user's requests: got %v, want %v", observed, c.observed)
			}
		})
	}
}

// The collector merges requests that follow each other closely, so one busy period can span two probes.
func TestAdjacentProbesAreNoClient(t *testing.T) {
	at := func(seconds time.Duration) time.Time { return epoch.Add(seconds * time.Second) }
	senders := []runner.Sender{{From: at(0), To: at(1)}, {From: at(1), To: at(2)}}
	busy := []usertraffic.Period{{From: at(0), To: at(2)}, {From: at(1), To: at(3)}}
	if got := periodsNotCoveredBy(senders, busy); !slices.Equal(got, busy[1:]) {
		t.Errorf("periods that the probes did not send: got %v, want %v", got, busy[1:])
	}
}

func TestOnlyApplicableGapsAreNoted(t *testing.T) {
	for name, c := range map[string]struct {
		measured, silentEdge string
		requests, want       int
	}{
		"no client":              {"edge2", "edge1", 0, 0},
		"an expected client":     {"own", "edge1", 0, 1},
		"a client":               {"edge2", "edge1", 1, 1},
		"an unexplained restart": {"edge2", "edge2", 1, 2},
	} {
		e, _ := experiment.Parse([]byte("title: t\n" +
			"method: [{type: probe, name: p, tolerance: [0, 1], provider: {type: postern, errors: " + c.measured + "}}]"))
		clock := &fastClock{}
		j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: healthy{clock: clock}, Observer: healthy{}, Sched: clock})
		if err != nil {
			t.Fatal(err)
		}
		var collector usertraffic.Collector
		collector.Add(history.Line{Kind: history.Fault, Value: "process edge1 kill", Members: []string{"edge1"}, Call: 2})
		collector.Add(history.Line{Kind: history.Unseen, Target: c.silentEdge, Value: "was restarted", Call: 1, Return: 3})
		seen := collector.Coverage(epoch)
		seen.Requests = c.requests
		var result evidence.Result
		noteTrafficCoverageLimits(&result, e, j, seen)
		if len(result.Scope) != c.want {
			t.Errorf("%s: got %q, want %d caveats", name, result.Scope, c.want)
		}
	}
}
