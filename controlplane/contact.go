package controlplane

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
)

// contactCheckInterval is how often a node checks its contact with the leader when nothing
// changes.
const contactCheckInterval = time.Second

var errCutOff = errors.New("this node has lost the contact with the cluster's leader")

// leaderContact tracks whether this node can reach the leader, by asking the leader for its current version.
// Unlike raft's heartbeats, this also detects a leader that hangs and a network that works in only one
// direction.
//
// A node that has lost contact tells its clients, so that they can use another node. Edges and DNS servers
// are told on their streams, gRPC clients by the health service, and load balancers by /readyz. Other calls
// are refused at once.
type leaderContact struct {
	// lost is true once the contact has been missing for longer than an election takes.
	lost atomic.Bool
	// Server is the gRPC health server. It reports every service as SERVING while this node has contact
	// with the leader. The empty service name stands for the process itself, which can always serve stale
	// reads and its status.
	*health.Server
	// checkContact checks the contact with the leader by making a linearizable read.
	checkContact func(ctx context.Context) error
}

// Check implements gRPC's health service. It tests the contact with the leader on every call instead of
// using the last result. If all nodes were partitioned from each other, a node with a stale healthy result
// would attract all clients.
func (c *leaderContact) Check(ctx context.Context, req *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	answer, err := c.Server.Check(ctx, req)
	if err == nil && req.GetService() != "" &&
		answer.GetStatus() == healthv1.HealthCheckResponse_SERVING &&
		c.checkContact(ctx) != nil {
		answer = &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}
	}
	return answer, err
}

func (c *leaderContact) setServing(services []string, ok bool) {
	status := healthv1.HealthCheckResponse_NOT_SERVING
	if ok {
		status = healthv1.HealthCheckResponse_SERVING
	}
	for _, name := range services {
		c.SetServingStatus(name, status)
	}
}

func (s *Server) withContactLimit(ctx context.Context, limit liveness.Limit) (context.Context, context.CancelFunc) {
	return liveness.Source(s.node.ContactTiming).WithLimit(ctx, sched.Goroutines{}, limit)
}

// checkLeaderContact checks the contact with the leader by making a linearizable read.
func (s *Server) checkLeaderContact(ctx context.Context) error {
	ctx, cancel := s.withContactLimit(ctx, liveness.QuickRead)
	defer cancel()
	_, err := s.node.ReadView(ctx)
	return err
}

// monitorLeaderContact monitors the contact with the leader until ctx is done.
func (s *Server) monitorLeaderContact(ctx context.Context) error {
	limit := liveness.PatientRead
	services := s.rpc.Services()
	s.contact.setServing(services, false)
	for {
		changed := s.node.LeadershipChanged()
		asking, cancel := s.withContactLimit(ctx, limit)
		index, err := s.node.LatestIndex(asking)
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		if lost := err != nil; s.contact.lost.Swap(lost) != lost {
			if lost {
				s.cfg.Logger.Info("no contact with a leader; edges, DNS servers and clients are told to use another node",
					"component", "contact", "node", s.cfg.ID, "error", err)
			} else {
				s.cfg.Logger.Info("in contact with the leader again", "component", "contact", "node", s.cfg.ID)
			}
		}
		if err == nil {
			limit = liveness.Contact
			err = s.waitForCatchUp(ctx, index)
		}
		s.contact.setServing(services, err == nil)
		s.publisher.SetLeaderContactLost(err != nil)
		pause := contactCheckInterval
		if id, _ := s.node.Leader(); err != nil && id != "" {
			pause = contactCheckInterval / 10
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// waitForCatchUp returns an error if this node does not reach an index in time, for example because its disk
// hangs. Reads and writes keep waiting for the node, but edges and DNS servers are told after liveness.Lag to
// move to another one.
func (s *Server) waitForCatchUp(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, s.node.Timing().Duration(liveness.Recovery))
	defer cancel()
	soon, cancelSoon := s.withContactLimit(ctx, liveness.Lag)
	defer cancelSoon()
	_, err := s.node.WaitIndex(soon, index)
	s.publisher.SetLagging(err != nil)
	if err != nil {
		_, err = s.node.WaitIndex(ctx, index)
	}
	return err
}
