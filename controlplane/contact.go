package controlplane

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
)

// contactEvery is how often a node checks its contact with the leader when nothing
// changes.
const contactEvery = time.Second

// startPatience is how long a node that has just started looks for a leader before it
// counts as cut off: the other nodes may start after it.
const startPatience = 5 * time.Second

var errCutOff = errors.New("this node has lost the contact with the cluster's leader")

// catchUpPatience is how long a node may lag behind the leader before its clients are
// told to use another one. Over a slow link, a large write takes some seconds.
const catchUpPatience = 10 * time.Second

// contact tracks whether this node can reach the leader, by asking the leader for its current version.
// Unlike raft's heartbeats, this also detects a leader that hangs and a network that works in only one
// direction.
//
// A node that has lost contact tells its clients, so that they can use another node. Edges and DNS servers
// are told on their streams, gRPC clients by the health service, and load balancers by /readyz. Other calls
// are refused at once.
type contact struct {
	// lost is true once the contact has been missing for longer than an election takes.
	lost atomic.Bool
	// Server is the gRPC health server. It reports every service as SERVING while this node has contact
	// with the leader. The empty service name stands for the process itself, which can always serve stale
	// reads and its status.
	*health.Server
	// test checks the contact with the leader by making a linearizable read, with patience as its timeout.
	test func(ctx context.Context, patience time.Duration) error
}

// checkPatience is the timeout of the linearizable read in a health check.
const checkPatience = 500 * time.Millisecond

// Check implements gRPC's health service. It tests the contact with the leader on every call instead of
// using the last result. If all nodes were partitioned from each other, a node with a stale healthy result
// would attract all clients.
func (c *contact) Check(ctx context.Context, req *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	answer, err := c.Server.Check(ctx, req)
	if err == nil && req.GetService() != "" &&
		answer.GetStatus() == healthv1.HealthCheckResponse_SERVING &&
		c.test(ctx, checkPatience) != nil {
		answer = &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}
	}
	return answer, err
}

func (c *contact) set(services []string, ok bool) {
	status := healthv1.HealthCheckResponse_NOT_SERVING
	if ok {
		status = healthv1.HealthCheckResponse_SERVING
	}
	for _, name := range services {
		c.SetServingStatus(name, status)
	}
}

// testContact checks the contact with the leader by making a linearizable read, with patience as its
// timeout.
func (s *Server) testContact(ctx context.Context, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := s.node.ReadView(ctx)
	return err
}

// keepContact monitors the contact with the leader until ctx is done.
func (s *Server) keepContact(ctx context.Context) error {
	patience := startPatience
	services := s.rpc.Services()
	s.contact.set(services, false)
	for {
		changed := s.node.LeadershipChanged()
		asking, cancel := context.WithTimeout(ctx, patience)
		index, err := s.node.LatestIndex(asking)
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		if lost := err != nil; s.contact.lost.Swap(lost) != lost {
			if lost {
				s.cfg.Logger.Info("no contact with a leader; edges, DNS servers and clients are told to use another node", "component", "contact", "node", s.cfg.ID, "error", err)
			} else {
				s.cfg.Logger.Info("in contact with the leader again", "component", "contact", "node", s.cfg.ID)
			}
		}
		if err == nil {
			patience = 3 * s.node.HeartbeatTimeout()
			err = s.catchUp(ctx, index)
		}
		s.contact.set(services, err == nil)
		s.publisher.SetCutOff(err != nil)
		pause := contactEvery
		if id, _ := s.node.Leader(); err != nil && id != "" {
			pause = contactEvery / 10
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// catchUp returns an error if this node does not reach an index in time, for example because its disk
// hangs. Reads and writes keep waiting for the node, but edges and DNS servers should move to another one.
func (s *Server) catchUp(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpPatience)
	defer cancel()
	_, err := s.node.WaitIndex(ctx, index)
	return err
}
