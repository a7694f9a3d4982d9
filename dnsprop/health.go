package dnsprop

import (
	"context"
	"sync"
	"time"

	"github.com/posternhq/postern/dnsprop/health"
	"github.com/posternhq/postern/internal/sched"
)

const (
	edgePollInterval = 250 * time.Millisecond
	// edgeTimeout is how long an edge may take to report its health.
	edgeTimeout = 2 * time.Second
)

// pollEdges asks the edges for their health until ctx ends.
func (s *Server) pollEdges(ctx context.Context) {
	for sched.Sleep(ctx, edgePollInterval) {
		s.mu.Lock()
		edges := s.settings.edges
		needed := s.health.HasServices() || s.checks.HasChecks()
		s.mu.Unlock()
		if !needed || len(edges) == 0 {
			continue
		}
		responses := make([]health.Response, len(edges))
		var asking sync.WaitGroup
		for i, edge := range edges {
			asking.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
				defer cancel()
				responses[i].Edge = edge.GetId()
				responses[i].Report, responses[i].Err = s.cfg.AskEdge(ctx, edge.GetId(), edge.GetAdminAddress())
			})
		}
		asking.Wait()
		s.mu.Lock()
		s.health.RecordResponses(responses)
		s.checks.RecordResponses(responses)
		s.updateHealth(false)
		s.mu.Unlock()
	}
}

// updateHealth makes the name servers follow what is known about health. If atOnce is set, they do so without delay,
// because a server that has just started must not bring lost addresses back. s.mu is held.
func (s *Server) updateHealth(atOnce bool) {
	current := s.zones.Load()
	conditions := s.healthConditions(atOnce)
	interfaces, interfacesChanged := s.health.Update(conditions)
	targets, targetsChanged := s.health.UpdateTargets(conditions)
	if interfacesChanged || targetsChanged {
		set := *current
		set.Health = interfaces
		set.Targets = targets
		s.zones.Store(&set)
	}
}

// unsettledServices returns the endpoints and load balancers whose health the edges may be about to change. s.mu is held.
func (s *Server) unsettledServices() map[string]bool {
	if s.cfg.AskEdge == nil {
		return nil
	}
	return s.health.Unsettled(health.Conditions{Edges: s.settings.edges, Outages: s.settings.outages})
}

// healthConditions returns what the snapshot and the clock contribute to health. s.mu is held.
func (s *Server) healthConditions(atOnce bool) health.Conditions {
	return health.Conditions{
		Regions: s.settings.regions,
		Edges:   s.settings.edges,
		Outages: s.settings.outages,
		Profile: s.settings.profile,
		Seed:    s.settings.seed,
		Now:     s.zones.Load().At(s.cfg.Now()),
		AtOnce:  atOnce,
	}
}
