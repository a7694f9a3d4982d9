package admin

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// hitSurvey holds what the nodes and edges know about the hits of outages.
type hitSurvey struct {
	reports []*outagev1.Hits
	// outdated names the processes that have answered without hits, because they run release 1.5.0 or earlier.
	outdated []string
	// isIncomplete is true if a process has not answered.
	isIncomplete bool
}

func (s *hitSurvey) add(process string, report *outagev1.Hits) {
	if report == nil {
		s.outdated = append(s.outdated, process)
		return
	}
	s.reports = append(s.reports, report)
}

// surveyHits asks all nodes and edges. Every release answers these questions, so an old process differs from a silent one.
func (a *server) surveyHits(ctx context.Context, v *state.View) hitSurvey {
	var nodes []*adminv1.ListDnsFaultsResponse
	var asking sync.WaitGroup
	asking.Go(func() {
		nodes = a.listFaultsAtOtherNodes(ctx, &adminv1.ListDnsFaultsRequest{WithHits: true, Local: true})
	})
	s := a.surveyEdges(ctx, v)
	asking.Wait()
	s.add("", a.cfg.Tally.Report(reach.Outages(v)))
	for _, node := range nodes {
		if node == nil {
			s.isIncomplete = true
			continue
		}
		s.add("a node", node.GetNodeHits())
	}
	return s
}

func (a *server) surveyEdges(ctx context.Context, v *state.View) hitSurvey {
	if a.cfg.Questions == nil {
		return hitSurvey{}
	}
	ctx, cancel := context.WithTimeout(ctx, outageTimeout)
	defer cancel()
	query := &syncv1.Query{Question: &syncv1.Query_Traffic{Traffic: &edgev1.TrafficQuery{WithHits: true}}}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, query)
	if err != nil {
		return hitSurvey{isIncomplete: true}
	}
	return surveyOfEdges(v, asked)
}

func surveyOfEdges(v *state.View, asked *ask.Asked) (s hitSurvey) {
	s.isIncomplete = !asked.IsComplete(v, syncv1.Domain_DOMAIN_EDGE)
	// An edge that is changing its node may answer twice.
	hasAnswered := map[string]bool{}
	for _, r := range asked.Replies {
		if traffic := r.GetAnswer().GetTraffic(); traffic != nil && !hasAnswered[r.GetCarrier()] {
			hasAnswered[r.GetCarrier()] = true
			s.add(r.GetCarrier(), traffic.GetHits())
		}
	}
	return s
}

// addHits completes the listed faults whose hits this cluster counts.
func (a *server) addHits(ctx context.Context, v *state.View, faults []*adminv1.DnsFault) {
	survey := sync.OnceValue(func() hitSurvey { return a.surveyHits(ctx, v) })
	for _, f := range faults {
		if f.GetOutage() == "" {
			f.Hits = a.cfg.LocalFaults.RecordedHits(f.GetId())
			continue
		}
		stored := v.Get(state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: f.GetId()}).GetOutage()
		if parsed, _ := fault.Recorded(f); stored == nil || !parsed.CountsHits() {
			continue
		}
		var hits int64
		f.HitsIncomplete = survey().isIncomplete || len(survey().outdated) > 0
		for _, report := range survey().reports {
			hits += report.GetByKey()[outage.Key(stored.GetOutage())]
			f.HitsIncomplete = f.GetHitsIncomplete() || report.GetSince() > stored.GetBeganAt()
		}
		f.Hits = &hits
	}
}

// checkProcessesApply returns an error if a node or an edge would ignore a fault, because its release is too old.
func (a *server) checkProcessesApply(ctx context.Context, f fault.Fault) error {
	if !f.NeedsTally() {
		return nil
	}
	outdated := a.surveyHits(ctx, a.cfg.Cluster.StaleView()).outdated
	if len(outdated) == 0 {
		return nil
	}
	slices.Sort(outdated)
	return apierr.FailedPrecondition(apierr.BadRequest("%s would ignore this fault, which needs release 1.6.0; finish the upgrade first",
		strings.Join(slices.Compact(outdated), " and ")))
}
