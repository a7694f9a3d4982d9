package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// reporting is a cluster with a fixed status.
type reporting struct {
	grpc.ClientConnInterface
	status *adminv1.StatusResponse
}

func (r reporting) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) error {
	if status, ok := response.(*adminv1.StatusResponse); ok {
		proto.Merge(status, r.status)
	}
	return nil
}

func visitTo(t *testing.T, conn grpc.ClientConnInterface) *visit {
	v := New(Config{Conn: conn}).newVisit(nil, httptest.NewRequest(http.MethodGet, Prefix, nil))
	v.ctx = t.Context()
	return v
}

func withPlaces(places ...*adminv1.Place) reporting {
	return reporting{status: &adminv1.StatusResponse{Index: 42, Leader: "n1", Places: places}}
}

func TestStageIsUpToDateOnlyOnEveryEdge(t *testing.T) {
	inState := func(state string) reporting {
		all := edges(2, 42)
		all[1].State = state
		return withPlaces(all...)
	}
	inOutage := withPlaces(edges(2, 42)...)
	inOutage.status.Dns = &adminv1.DnsStatus{Faults: []*adminv1.DnsFault{{Outage: "region us-west-2 down"}}}
	for _, c := range []struct {
		situation       string
		cluster         grpc.ClientConnInterface
		state, sentence string
	}{
		{"all current", withPlaces(edges(2, 42)...), "Up to date", "on all 2 edges"},
		{"one behind", withPlaces(edges(2, 42, 41)...), "Not confirmed by every edge", "edge1 may serve an older version"},
		{"one cut off", inState("unreachable"), "Not confirmed by every edge", "edge2 may serve an older version"},
		{"one rejects", inState("nacked"), "Not confirmed by every edge", "on 1 of 2 edges"},
		{"outage", inOutage, "Deployed, during an outage", "region us-west-2 down"},
		{"no edge", withPlaces(), "Not confirmed by every edge", "has no edge"},
		{"no permission", policies{denied: []string{"Status"}}, "Deployed", "were not examined"},
	} {
		synctest.Test(t, func(t *testing.T) {
			stage := &apigatewayv1.Stage{StageName: new("prod")}
			p := apiPage{Stages: []*apigatewayv1.Stage{stage}, Stage: "prod", differs: map[string]bool{"prod": false}}
			p.Edges = visitTo(t, c.cluster).surveyEdges()
			if got := p.StateOf(stage).Text; got != c.state || p.Live() != (c.state == "Up to date") {
				t.Errorf("%s: got %q and live %v, want %q", c.situation, got, p.Live(), c.state)
			}
			if got := p.Edges.Sentence(); !strings.Contains(got, c.sentence) {
				t.Errorf("%s: got %q, want %q in it", c.situation, got, c.sentence)
			}
		})
	}
}

func TestHealth(t *testing.T) {
	servers := []*adminv1.Place{
		{Id: "dns1-ns1", Kind: "authority", State: "ready", Version: 42},
		{Id: "dns1-ns2", Kind: "authority", State: "ready", Version: 42},
	}
	withFault := func(f *adminv1.DnsFault) reporting {
		r := withPlaces(servers...)
		r.status.Dns = &adminv1.DnsStatus{Faults: []*adminv1.DnsFault{f}}
		return r
	}
	for _, c := range []struct {
		cluster          reporting
		health, troubled string
	}{
		{withPlaces(servers...), "Healthy", ""},
		{withPlaces(edges(2, 42, 41)...), "Edges behind", ""},
		{withPlaces(&adminv1.Place{Id: "dns1-resolver", Kind: "resolver", State: "unreachable"}), "Degraded", "dns1-resolver"},
		{withFault(&adminv1.DnsFault{Kind: "dns-down"}), "Degraded", "dns1-ns1 dns1-ns2"},
		{withFault(&adminv1.DnsFault{Kind: "dns-servfail", Place: "ns2"}), "Degraded", "dns1-ns2"},
		{withFault(&adminv1.DnsFault{Outage: "region us-west-2 down"}), "Faults active", ""},
	} {
		o, err := visitTo(t, c.cluster).clusterState()
		if err != nil {
			t.Fatal(err)
		}
		if health, troubled := o.Health().Name, strings.Join(o.Troubled(), " "); health != c.health || troubled != c.troubled {
			t.Errorf("%v: got %s with %q, want %s with %q", c.cluster.status, health, troubled, c.health, c.troubled)
		}
	}
}
