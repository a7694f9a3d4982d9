package admin

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestOldEdgeDiffersFromSilentEdge(t *testing.T) {
	reply := func(edge string, hits *outagev1.Hits) *clusterv1.Reply {
		traffic := &syncv1.Answer_Traffic{Traffic: &edgev1.Traffic{Hits: hits}}
		return &clusterv1.Reply{Carrier: edge, Answer: &syncv1.Answer{Message: traffic}}
	}
	asked := &ask.Asked{Replies: []*clusterv1.Reply{
		reply("moving", &outagev1.Hits{}),
		reply("moving", &outagev1.Hits{}),
		reply("old", nil),
		{Carrier: "paused", Unanswered: "it did not answer in time"},
	}}
	got := surveyOfEdges(state.New().View(), asked)
	if len(got.reports) != 1 || !slices.Equal(got.outdated, []string{"old"}) || !got.isIncomplete {
		t.Errorf("got %+v, want one report, one outdated edge, and an incomplete survey", got)
	}
}
