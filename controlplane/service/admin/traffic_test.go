package admin

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestGetTraffic(t *testing.T) {
	l := newLab(t)
	cfg := l.Config
	cfg.Guarded = true
	cfg.Keyring = servicetest.Keyring(t)
	counts := func(intervals ...*edgev1.TrafficInterval) *syncv1.Answer {
		return &syncv1.Answer{Message: &syncv1.Answer_Traffic{Traffic: &edgev1.Traffic{Intervals: intervals}}}
	}
	var asked *edgev1.TrafficQuery
	edges := answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		asked = q.GetTraffic()
		twice := &clusterv1.Reply{Carrier: "edge1", Answer: counts(&edgev1.TrafficInterval{StartUnix: 20, Requests: 5, Denied: 2})}
		return &ask.Asked{Replies: []*clusterv1.Reply{
			twice,
			twice,
			{Carrier: "edge2", Answer: counts(
				&edgev1.TrafficInterval{StartUnix: 10, Requests: 1},
				&edgev1.TrafficInterval{StartUnix: 20, Requests: 3, Denied: 1, Failed: 1},
			)},
			{Carrier: "edge3", Unanswered: "it did not answer in time"},
		}}
	})
	admin := New(Config{Config: cfg, Membership: l.node, Places: l.places, Questions: edges})
	ok(admin.CreateAccount(l.Ctx(), &adminv1.CreateAccountRequest{Id: servicetest.Account}))

	want := &adminv1.GetTrafficResponse{
		Traffic: &edgev1.Traffic{Intervals: []*edgev1.TrafficInterval{
			{StartUnix: 10, Requests: 1},
			{StartUnix: 20, Requests: 8, Denied: 3, Failed: 1},
		}},
		Unreached: map[string]string{"edge3": "it did not answer in time"},
	}
	const other = "444455556666"
	for account, query := range map[string]*edgev1.TrafficQuery{
		servicetest.Account: {},
		other:               {Account: other, Region: servicetest.Region},
	} {
		got := ok(admin.GetTraffic(servicetest.As(l.Context(), account, servicetest.Region), &adminv1.GetTrafficRequest{}))
		if !proto.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if !proto.Equal(asked, query) {
			t.Errorf("for %s, the edges were asked {%v}, want {%v}", account, asked, query)
		}
	}
}
