package bench

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func healthyReport() *Report {
	edges := map[string]int{"edge1": 10}
	return &Report{
		Edges:      edges,
		Throughput: 40,
		successes:  edges,
		expected:   []string{"edge1"},
		last:       &traffic.Totals{},
		addresses:  []traffic.AddressCheck{{Address: "10.1.1.4:443", Attempts: 10}},
	}
}

func TestBenchEvidence(t *testing.T) {
	limited := Config{MaxP99: new(time.Second), MaxErrors: new(10.0), For: time.Second, Connections: 1}
	address := func(failures int, denied bool) func(*Report) {
		check := traffic.AddressCheck{Address: "10.1.2.4:443", Attempts: 10, Failures: failures, Denied: denied}
		return func(r *Report) { r.addresses = append(r.addresses, check) }
	}
	stall := func(length time.Duration) func(*Report) {
		return func(r *Report) { r.stall = traffic.Stall{Edge: "edge1", Length: length} }
	}
	balancer := func(status int) func(*Report) {
		return func(r *Report) {
			r.byAddress = true
			r.Edges = nil
			r.Results = []Result{{Decision: traffic.NoEdge, Status: status, Class: requestclass.Statuses{Sent: status}.Class(), Requests: 10}}
		}
	}
	version := func(served uint64, state string) func(*Report) {
		return func(r *Report) {
			r.oldestVersions = map[string]uint64{"edge1": served}
			r.propagation = &adminv1.WaitResponse{Index: 7, Blocking: []*adminv1.Place{{Id: "edge1", State: state}}}
		}
	}
	canary := func(percent float64, requests int) func(*Report) {
		return func(r *Report) {
			r.canaryPercent = percent
			r.Requests = requests
		}
	}
	redirect := func(r *Report) {
		r.Results = []Result{{Decision: "allowed", Status: 302, Class: requestclass.Redirected, Requests: 10}}
	}
	throttle := func(limit float64) func(*Report) {
		return func(r *Report) { r.usage = requestclass.Usage{Limited: 100, RateLimit: limit} }
	}
	quota := func(left int64) func(*Report) {
		return func(r *Report) { r.usage = requestclass.Usage{Metered: 100, QuotaLeft: left} }
	}
	for name, test := range map[string]struct {
		change func(*Report)
		code   int
		text   string
	}{
		"a dead address":            {address(10, false), 1, "10 of 10 new connections to 10.1.2.4:443 failed"},
		"an address fails too much": {address(2, false), 1, "10.1.2.4:443"},
		"an address fails rarely":   {address(1, false), 0, "latency of some addresses"},
		"an address denies":         {address(0, true), 1, "denied at 10.1.2.4:443"},
		"no address was checked":    {func(r *Report) { r.addresses = nil }, 2, "No address"},
		"a long stall":              {stall(2 * time.Second), 2, "from edge1 for 2s"},
		"a short stall":             {stall(time.Second), 0, "first half"},
		"a balancer redirects":      {balancer(301), 2, "no API was reached"},
		"a balancer responds":       {balancer(200), 0, "show nothing about an API"},
		"an API redirects":          {redirect, 2, "--accept redirects"},
		"a burst hides a throttle":  {throttle(10), 2, "--accept burst"},
		"throttling is tolerable":   {throttle(38), 0, "Passed"},
		"a quota is running out":    {quota(1000), 2, "--accept quota"},
		"a quota lasts":             {quota(1e6), 0, "Passed"},
		"an edge is behind":         {version(6, "ready"), 2, "edge1 served version 6 instead of 7"},
		"an edge is ahead":          {version(8, "ready"), 0, "Passed"},
		"an edge rejected a part":   {version(7, "nacked"), 2, "edge1 has rejected"},
		"an edge names no version":  {version(0, "ready"), 2, "name no version"},
		"a canary may be missed":    {canary(5, 134), 2, "needs 135 requests"},
		"the stage may be missed":   {canary(95, 134), 2, "needs 135 requests"},
		"a canary is reached":       {canary(5, 135), 0, "not judged separately"},
		"a canary gets everything":  {canary(100, 1), 0, "Passed"},
	} {
		report := healthyReport()
		test.change(report)
		result := limited.judge(report, false)
		text := result.Summary() + " " + strings.Join(result.NotCovered, " ")
		if code := result.Status().ExitCode(); code != test.code || !strings.Contains(text, test.text) {
			t.Errorf("%s: got exit code %d and %q, want %d and %q", name, code, text, test.code, test.text)
		}
	}
}

func TestBenchLimits(t *testing.T) {
	limited := Config{MaxP99: new(time.Second), Rate: new(10.0), For: time.Second, Connections: 1}
	fail := func(percent float64) func(*Report) {
		return func(r *Report) {
			r.failed = 1
			r.ErrorPercent = percent
		}
	}
	for name, test := range map[string]struct {
		change func(*Report)
		want   int
	}{
		"within the limits":    {func(*Report) {}, 0},
		"queued for too long":  {func(r *Report) { r.Latency.P99 = 1001 }, 2},
		"an edge is missing":   {func(r *Report) { r.expect([]string{"edge1", "edge2"}) }, 2},
		"unknown edges":        {func(r *Report) { r.expect(nil) }, 2},
		"an edge always fails": {func(r *Report) { r.successes = nil }, 1},
		"every request failed": {fail(100), 1},
		"some requests failed": {fail(10), 2},
		"no response":          {func(r *Report) { r.Edges = nil }, 1},
		"the rate was missed":  {func(r *Report) { r.last.Behind = time.Second }, 2},
	} {
		report := healthyReport()
		test.change(report)
		if got := limited.judge(report, false); got.Status().ExitCode() != test.want {
			t.Errorf("%s: the verdict is %q, want exit code %v", name, got.Summary(), test.want)
		}
	}
}

func TestQueuedCallsAreNoFailureOfTheAPI(t *testing.T) {
	limited := Config{MaxErrors: new(0.0), MaxP99: new(time.Second), Rate: new(10.0), For: time.Second, Connections: 1}
	fail := func(status int) func(*Report) {
		return func(r *Report) {
			r.Results = append(r.Results, Result{Status: status, Class: requestclass.Failed, Requests: 1})
			r.failed = 1
			r.ErrorPercent = 10
		}
	}
	failEdge := func(status int) func(*Report) {
		return func(r *Report) {
			fail(status)(r)
			r.Edges = map[string]int{"edge1": 9, "edge2": 1}
		}
	}
	slow := func(r *Report) {
		r.Latency.P99 = 2000
		r.last.Service.Add(2 * time.Second)
	}
	for name, test := range map[string]struct {
		change func(*Report)
		want   int
	}{
		"no response":       {fail(0), 2},
		"a gateway timeout": {fail(http.StatusGatewayTimeout), 2},
		"slow responses":    {slow, 2},
		"another error":     {fail(http.StatusBadGateway), 1},
		"an edge times out": {failEdge(http.StatusGatewayTimeout), 2},
		"an edge fails":     {failEdge(http.StatusBadGateway), 1},
	} {
		for limit, want := range map[requestclass.FunctionLimit]int{
			requestclass.LimitOfCores: test.want, requestclass.LimitOfCluster: test.want, requestclass.LimitReserved: 1, "": 1,
		} {
			report := healthyReport()
			test.change(report)
			report.usage.FunctionLimit = limit
			if got := limited.judge(report, false); got.Status().ExitCode() != want {
				t.Errorf("%s under the limit %q: the verdict is %q, want exit code %v", name, limit, got.Summary(), want)
			}
		}
	}
}

func TestEdgeWithoutSuccessesWithinTheErrorLimit(t *testing.T) {
	for _, test := range []struct {
		maxErrors    float64
		status, want int
	}{
		{10, http.StatusBadGateway, 1},
		{10, http.StatusGatewayTimeout, 2},
		{100, http.StatusBadGateway, 0},
	} {
		report := healthyReport()
		report.Edges = map[string]int{"edge1": 10, "edge2": 1}
		report.Results = []Result{{Status: test.status, Class: requestclass.Failed, Requests: 1}}
		report.ErrorPercent = 9
		report.usage.FunctionLimit = requestclass.LimitOfCores
		config := Config{MaxErrors: &test.maxErrors}
		if got := config.judge(report, false); got.Status().ExitCode() != test.want {
			t.Errorf("%+v: the verdict is %q", test, got.Summary())
		}
	}
}

func TestRefusalWithStatus200IsFailure(t *testing.T) {
	results := map[traffic.Result]int{
		{Decision: "rejected", Status: 200, Class: requestclass.Denied}: 1,
		{Decision: "allowed", Status: 200, Class: requestclass.Served}:  3,
	}
	if got := newReport(1, &traffic.Totals{Requests: 4, Results: results}).ErrorPercent; got != 25 {
		t.Errorf("one of four requests was refused with the status 200: got %g%% errors, want 25%%", got)
	}
}

func TestExitCodeForADeadEdge(t *testing.T) {
	for name, test := range map[string]struct {
		config Config
		code   int
	}{
		"no limit":         {Config{}, 2},
		"a limit":          {Config{MaxErrors: new(5.0)}, 1},
		"a generous limit": {Config{MaxErrors: new(60.0)}, 2},
		"a latency limit":  {Config{MaxP99: new(time.Second)}, 1},
		"accepted":         {Config{MaxErrors: new(0.0), Accept: []string{doubtDeadEdge}}, 0},
	} {
		r := healthyReport()
		r.Requests = 10
		r.Diverted = map[string]int{"edge2": 5}
		r.expect([]string{"edge1", "edge2"})
		result := test.config.judge(r, false)
		result.Accept(test.config.Accept)
		if got := result.Status().ExitCode(); got != test.code {
			t.Errorf("%s: the exit code is %d, want %d: %s", name, got, test.code, result.Summary())
		}
	}
}

func TestPercentilesAmongUnansweredRequests(t *testing.T) {
	r := &Report{last: &traffic.Totals{Requests: 90, Responses: 80, Unsent: 10}}
	for fraction, want := range map[float64]bool{0.5: false, 0.9: false, 0.99: true, 1: true} {
		if got := r.IsUnansweredAt(fraction); got != want {
			t.Errorf("IsUnansweredAt(%g) = %v, want %v", fraction, got, want)
		}
	}
}
