package application

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// tracingAdmin is a cluster in which every call has the same dependency.
type tracingAdmin struct {
	recordingAdmin
	dependency *adminv1.Dependency
}

func (*tracingAdmin) ReadRequests(
	context.Context, *adminv1.ReadRequestsRequest, ...grpc.CallOption,
) (*adminv1.ReadRequestsResponse, error) {
	return &adminv1.ReadRequestsResponse{}, nil
}

func (a *tracingAdmin) ExplainConnection(
	context.Context, *adminv1.ExplainConnectionRequest, ...grpc.CallOption,
) (*adminv1.ExplainConnectionResponse, error) {
	survey := &adminv1.Survey{ClientZone: "us-west-2a", Dependencies: []*adminv1.Dependency{a.dependency}}
	return &adminv1.ExplainConnectionResponse{Survey: survey}, nil
}

func TestWitness(t *testing.T) {
	const byLabel = "endpoint front down"
	endpoint := func(standby bool, faults ...string) *adminv1.Dependency {
		const kind = adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT
		return &adminv1.Dependency{Kind: kind, FaultTarget: "vpce-1", Standby: standby, Faults: faults}
	}
	connection := []*adminv1.Flow{{Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: "vpc-1", Name: "shop.example", Port: 443}}
	awsCall := func(service string) []*adminv1.Flow {
		return []*adminv1.Flow{{Kind: adminv1.FlowKind_FLOW_KIND_AWS_CALL, Name: service, Region: "us-east-1"}}
	}
	for name, test := range map[string]struct {
		fault          string
		flows          []*adminv1.Flow
		before, during *adminv1.Dependency
		want           bool
	}{
		"an endpoint in use":         {byLabel, connection, endpoint(false), endpoint(false, byLabel), true},
		"a failover":                 {byLabel, connection, endpoint(false), endpoint(true, byLabel), true},
		"a path that has changed":    {"endpoint vpce-1 down", connection, endpoint(false), nil, true},
		"an idle standby":            {byLabel, connection, endpoint(true), endpoint(true, byLabel), false},
		"a standby that takes over":  {byLabel, connection, endpoint(true), endpoint(false, byLabel), true},
		"an unused endpoint":         {"endpoint vpce-2 down", connection, endpoint(false), endpoint(false), false},
		"no traffic":                 {byLabel, nil, endpoint(false), endpoint(false, byLabel), false},
		"the caller's zone":          {"zone us-west-2a down", connection, nil, nil, true},
		"another zone":               {"zone us-west-2c down", connection, endpoint(false), endpoint(false), false},
		"the region of a service":    {"region us-east-1 down", awsCall("sqs"), nil, nil, true},
		"a service that is global":   {"region us-east-1 down", awsCall("iam"), nil, nil, false},
		"a service in another place": {"region us-east-2 down", awsCall("sqs"), nil, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, err := fault.Parse(test.fault)
				if err != nil {
					t.Fatal(err)
				}
				admin := &tracingAdmin{recordingAdmin{flows: test.flows}, test.before}
				finish := NewWitness(admin).Follow(t.Context(), f)
				admin.dependency = test.during
				if got := finish(); got != test.want {
					t.Errorf("the outage has met the traffic: %v, want %v", got, test.want)
				}
			})
		})
	}
}

// closingAdmin is a cluster that lists an earlier connection as open until a time.
type closingAdmin struct {
	tracingAdmin
	until time.Time
}

func (a *closingAdmin) ListFlows(context.Context, *adminv1.ListFlowsRequest, ...grpc.CallOption) (*adminv1.ListFlowsResponse, error) {
	f := &adminv1.Flow{Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: "vpc-1", Name: "shop.example", Port: 443, UsedMsAgo: 60_000}
	if time.Now().Before(a.until) {
		f.Open = 1
	}
	return &adminv1.ListFlowsResponse{Flows: []*adminv1.Flow{f}}, nil
}

func TestEarlierConnectionCountsOnlyIfItStaysOpen(t *testing.T) {
	lostZone, _ := fault.Parse("zone us-west-2a down")
	for listed, want := range map[time.Duration]bool{0: false, witnessInterval: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			w := NewWitness(&closingAdmin{until: began.Add(listed)})
			defer w.Start(t.Context())()
			if hasWaited := time.Since(began) > 0; hasWaited != (listed > 0) {
				t.Errorf("listed as open for %v: the start has waited: %t", listed, hasWaited)
			}
			if got := w.Follow(t.Context(), lostZone)(); got != want {
				t.Errorf("listed as open for %v: the outage has met the traffic: %t", listed, got)
			}
		})
	}
}

func TestWhichTrafficLeadsToAServer(t *testing.T) {
	servers := []*statev1.Server{{Name: "orders.internal", Address: "10.0.0.5"}}
	behind := func(kind adminv1.DependencyKind) *adminv1.Survey {
		return &adminv1.Survey{Dependencies: []*adminv1.Dependency{{Kind: kind, Address: "10.0.0.5"}}}
	}
	later := time.Now().Add(time.Hour)
	for name, c := range map[string]struct {
		call   call
		survey *adminv1.Survey
		want   bool
	}{
		"its name":           {call{host: "orders.internal", used: later}, nil, true},
		"its address":        {call{host: "alias", address: "10.0.0.5", used: later}, nil, true},
		"another server":     {call{host: "cache.internal", address: "10.0.0.6", used: later}, nil, false},
		"an idle connection": {call{host: "orders.internal"}, behind(adminv1.DependencyKind_DEPENDENCY_KIND_SERVER), false},
		"a load balancer":    {call{}, behind(adminv1.DependencyKind_DEPENDENCY_KIND_TARGET), true},
		"a vanished target":  {call{}, &adminv1.Survey{AbsentTargets: []string{"10.0.0.5"}}, true},
	} {
		w := NewWitness(nil)
		w.app.calls.calls = []*call{&c.call}
		if got := w.leadsTo(servers, []*survey{{Survey: c.survey}}); got != c.want || !w.leadsTo(nil, nil) {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
