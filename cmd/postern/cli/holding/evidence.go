package holding

import (
	"context"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A watch finds out whether a program has depended on a fault whose hits do not show that.
type watch struct {
	// beforeEnd must be called right before the fault ends.
	beforeEnd func()
	// correct replaces the hits of the fault that has ended.
	correct func(*supervision.Held)
}

// watch must be called right before the fault begins.
func (c Cluster) watch(ctx context.Context, f fault.Fault) watch {
	ctx = context.WithoutCancel(ctx)
	switch {
	case !f.CountsHits(), f.IsOfUserServers():
		return c.watchTraffic(ctx, f)
	case f.Has(fault.Stops) && c.Supervisor != nil:
		return c.watchEdges(ctx)
	}
	return watch{func() {}, func(*supervision.Held) {}}
}

// watchTraffic gives a fault hits only if the program's traffic has depended on the lost resource, as an experiment does.
func (c Cluster) watchTraffic(ctx context.Context, f fault.Fault) watch {
	witness := application.NewWitness(c.Admin)
	stop := witness.Start(ctx)
	finish := witness.Follow(ctx, f)
	var isMet bool
	return watch{
		beforeEnd: func() {
			isMet = finish()
			stop()
		},
		correct: func(ended *supervision.Held) {
			if !isMet {
				ended.Hits = 0
			} else if !f.CountsHits() {
				ended.Hits = 1
			}
			ended.HitsIncomplete = false
		},
	}
}

// watchEdges takes the hits from a fault that has stopped only edges which the program did not need.
func (c Cluster) watchEdges(ctx context.Context) watch {
	began := time.Now()
	before := c.acceptedByEdge(ctx)
	correct := func(ended *supervision.Held) {
		f := ended.Fault
		if fault.PartsOf(f.On...) != fault.PartEdges {
			return
		}
		// The clients of a killed edge are refused, or go to another edge. A paused edge accepts its clients when it resumes.
		isEvidence := func(edge string) bool { return f.Effect == fault.Kill || slices.Contains(f.On, edge) }
		for resumed := time.Now(); time.Since(resumed) < resumeTime; sched.Sleep(ctx, resumeTime/20) {
			for edge, accepted := range c.acceptedByEdge(ctx) {
				if isEvidence(edge) && accepted > before[edge] {
					return
				}
			}
			if f.Effect == fault.Kill && c.hasConnectedSince(ctx, began) {
				return
			}
		}
		ended.Hits = 0
	}
	return watch{func() {}, correct}
}

// resumeTime is how long an edge may take to respond.
const resumeTime = time.Second

// acceptedByEdge returns how many connections each edge has accepted. It omits the edges that do not respond.
func (c Cluster) acceptedByEdge(ctx context.Context) map[string]float64 {
	accepted := map[string]float64{}
	for _, m := range c.Supervisor.State.Members {
		if m.Role != fault.Edge {
			continue
		}
		call, cancel := context.WithTimeout(ctx, resumeTime)
		families, _ := processes.ReadMetrics(call, m.Admin)
		cancel()
		for _, metric := range families["postern_edge_connections_total"].GetMetric() {
			accepted[m.Name] = metric.GetCounter().GetValue()
		}
	}
	return accepted
}

// hasConnectedSince reports whether a program in a VPC has tried to connect to a simulated address that an edge serves.
func (c Cluster) hasConnectedSince(ctx context.Context, began time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, resumeTime)
	defer cancel()
	// An error only leaves the evidence missing.
	response, _ := c.Admin.ListFlows(ctx, &adminv1.ListFlowsRequest{WithinMs: time.Since(began).Milliseconds()})
	listed, _ := c.Admin.ListServers(ctx, &adminv1.ListServersRequest{})
	return slices.ContainsFunc(response.GetFlows(), func(f *adminv1.Flow) bool {
		isToServer := slices.ContainsFunc(listed.GetServers(), func(s *statev1.Server) bool { return s.GetAddress() == f.GetAddress() })
		return f.GetKind() == adminv1.FlowKind_FLOW_KIND_CONNECTION && !f.GetExternal() && !isToServer
	})
}
