package admin

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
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

func TestWhenHitsAreIncomplete(t *testing.T) {
	stored := &outagev1.StoredOutage{BeganAt: 5, Outage: &outagev1.Outage{Fault: "f", BeganAt: 5}}
	complete := hitSurvey{reports: []*outagev1.Hits{{Since: 5, ByKey: map[string]int64{outage.Key(stored.GetOutage()): 2}}}}
	for name, c := range map[string]struct {
		survey               hitSurvey
		hasLostProcess, want bool
	}{
		"nothing":             {hitSurvey{}, false, false},
		"a removed process":   {hitSurvey{}, true, true},
		"a silent process":    {hitSurvey{isIncomplete: true}, false, true},
		"an old process":      {hitSurvey{outdated: []string{"edge1"}}, false, true},
		"a restarted process": {hitSurvey{reports: []*outagev1.Hits{{Since: 6}}}, false, true},
	} {
		got := &adminv1.DnsFault{}
		c.survey.addTo(got, stored, c.hasLostProcess)
		complete.addTo(got, stored, false)
		if got.GetHits() != 2 || got.GetHitsIncomplete() != c.want {
			t.Errorf("after %s, got %v", name, got)
		}
	}
}
