package application

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

type recordingAdmin struct {
	adminv1.AdminClient
	flows []*adminv1.Flow
}

func (r recordingAdmin) ListFlows(context.Context, *adminv1.ListFlowsRequest, ...grpc.CallOption) (*adminv1.ListFlowsResponse, error) {
	return &adminv1.ListFlowsResponse{Flows: r.flows}, nil
}

func TestFlowsBecomeCalls(t *testing.T) {
	const function = "arn:aws:lambda:us-west-2:123456789012:function:orders"
	flow := func(kind adminv1.FlowKind, subnet, name string, port uint32) *adminv1.Flow {
		return &adminv1.Flow{Kind: kind, Client: function, Subnet: subnet, Name: name, Port: port}
	}
	failedLookup := flow(adminv1.FlowKind_FLOW_KIND_LOOKUP, "a", "db.internal", 0)
	failedLookup.FailedMsAgo = new(int64(0))
	r := callRecord{readAt: time.Now()}
	// The request arrives before the report of its connection.
	r.addRequest(&adminv1.ServedRequest{Method: "GET", Url: "https://stock.example/items/{id}", Succeeded: true})
	for _, flows := range [][]*adminv1.Flow{
		{flow(adminv1.FlowKind_FLOW_KIND_LOOKUP, "a", "db.internal", 0)},
		{
			failedLookup,
			flow(adminv1.FlowKind_FLOW_KIND_CONNECTION, "a", "db.internal", 5432),
			flow(adminv1.FlowKind_FLOW_KIND_CONNECTION, "b", "db.internal", 5432),
			flow(adminv1.FlowKind_FLOW_KIND_CONNECTION, "b", "stock.example", 443),
		},
	} {
		if err := r.update(t.Context(), recordingAdmin{flows: flows}); err != nil {
			t.Fatal(err)
		}
	}
	if len(r.calls) != 2 {
		t.Fatalf("got %d calls, want one for each destination", len(r.calls))
	}
	if db := r.calls[0]; db.destination() != "db.internal:5432" || db.failed.IsZero() {
		t.Errorf("the first call is %+v, want the database with the failure of its lookup", db)
	}
	if stock := r.calls[1]; len(stock.routes) != 1 || stock.routes[0].example() != "https://stock.example/items/1" || !stock.failed.IsZero() {
		t.Errorf("the second call is %+v, want one route and no failure", stock)
	}
}

func TestRouteMatches(t *testing.T) {
	for pattern, want := range map[string]bool{
		"https://a/orders/7":    true,
		"https://a/orders/{id}": true,
		"https://a/{proxy+}":    true,
		"https://a/orders":      false,
		"https://a/orders/7/x":  false,
		"https://b/orders/7":    false,
		"":                      false,
	} {
		if got := (route{"GET", pattern}).matches("GET", "https://a/orders/7?x=/"); got != want {
			t.Errorf("%q matches: %t, want %t", pattern, got, want)
		}
	}
}

// playCall judges an application whose own path works, while the fault stops a call. Its numbers are seconds since the
// fault, and the bound is one minute.
func playCall(ttl, met, failsFrom int) *Recovery {
	surveyOfCall := func(passes bool) *survey {
		database := &adminv1.Dependency{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_SERVER, Name: "db", Zones: []string{"b"}}
		if !passes {
			database.Faults = []string{"zone b down"}
		}
		routing := &dnsv1.Routing{Settled: true, Ttl: int64(ttl) * int64(time.Second)}
		return surveyOf(&adminv1.ExplainConnectionResponse{
			Survey: &adminv1.Survey{Routing: routing, Dependencies: []*adminv1.Dependency{database}},
			Paths:  []*adminv1.ConnectionPath{{Address: standby, Reached: passes, Hops: []*adminv1.Hop{{Passes: passes}}}},
		})
	}
	working := scenario{shown: never, resolved: never}
	m := &measurement{
		fault:   fault.Fault{Kind: fault.Zone, On: fault.Targets{"b"}},
		began:   second(0),
		bound:   time.Minute,
		clock:   clock{dns: second(0), wall: second(0), speed: 1},
		healthy: working.surveyAt(-1),
	}
	var requests []request
	for now := 0; ; now++ {
		requests = append(requests, request{sent: second(now), ended: second(now)})
		if now >= failsFrom {
			requests[now].err = errors.New("502")
		}
		m.requests = tallyOf(requests)
		s := working.surveyAt(-1)
		s.settled = true
		broken := surveyOfCall(false)
		s.calls = []callState{{text: "f calls db", before: surveyOfCall(true), now: broken, stop: broken.selectedStops()[0], met: now >= met}}
		m.addSurvey(s, second(now))
		if result := m.judge(now > 900); result != nil {
			return result
		}
	}
}

func TestBrokenCallNeedsEvidence(t *testing.T) {
	const weakness = "f calls db, and the server db runs only in b"
	for name, test := range map[string]struct {
		ttl, met, failsFrom int
		want                evidence.Status
		cause               string
	}{
		"the caller fails":                   {0, 0, 0, evidence.Failed, weakness},
		"the caller copes":                   {0, 3, never, evidence.Observed, ""},
		"the caller never tries":             {0, never, never, evidence.Missing, "has not tried the broken path"},
		"a cache postpones beyond the bound": {300, 300, 300, evidence.Failed, weakness},
	} {
		if got := playCall(test.ttl, test.met, test.failsFrom); got.Status != test.want || !strings.Contains(got.Cause, test.cause) {
			t.Errorf("%s: the status is %v with the cause %q, want %v with %q", name, got.Status, got.Cause, test.want, test.cause)
		}
	}
}

func TestFastProfileIsADoubtOnlyIfAWSCouldExceedTheBound(t *testing.T) {
	for bound, want := range map[time.Duration]evidence.Status{time.Minute: evidence.Missing, 5 * time.Minute: evidence.Observed} {
		r := scenario{shown: 3, resolved: 10, recovered: 10}.play()
		r.bound = bound
		a := &Application{clock: clock{profile: "fast"}, session: &session{}}
		var result evidence.Result
		result.Require("The client recovers").Observe("")
		if a.AddEvidence(&result, r); result.Status() != want {
			t.Errorf("with a bound of %v, the result is %q, want %v", bound, result.Summary(), want)
		}
	}
}

func TestSavedClientWorksOnAnotherCluster(t *testing.T) {
	cluster := func(suffix string) (labels, experiment.Client) {
		return labels{
			{Kind: "vpc", Id: "vpc-" + suffix, Label: "west/Vpc"},
			{Kind: "subnet", Id: "subnet-" + suffix, Label: "Private A"},
			{Kind: "api", Id: "api" + suffix, Label: "shop"},
			{Kind: "load-balancer", Id: "web", Label: "web", DnsName: "web-" + suffix + ".elb.example"},
		}, experiment.Client{
			From:    "vpc-" + suffix,
			Subnet:  "subnet-" + suffix,
			URL:     "https://web-" + suffix + ".elb.example/",
			Headers: []string{"x-apigw-api-id: api" + suffix},
			Command: []string{"sh", "-c", "echo {{.ID}}"},
		}
	}
	first, client := cluster("111")
	second, want := cluster("222")
	saved := first.makePortable(client)
	if got, err := second.resolve(saved); err != nil || !cmp.Equal(got, want) {
		t.Errorf("the client %+v becomes %+v (%v), want %+v", saved, got, err, want)
	}
	if _, err := second[:2].resolve(saved); err == nil {
		t.Error("a reference to a missing API is accepted")
	}
}
