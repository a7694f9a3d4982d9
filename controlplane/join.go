package controlplane

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

func (m membership) AddPeer(ctx context.Context, id, address string, nonvoter bool) error {
	unlock, err := m.lockChanges(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	switch {
	case !m.IsLeader():
		return rpc.ErrNotLeader
	case !nonvoter:
		err = m.objects.PrepareAddition(ctx, id)
	case m.IsVoter(id):
		err = m.prepareLossOfVote(ctx, id, false)
	}
	if err != nil {
		return err
	}
	return clusterErrorToStatus(m.Node.AddPeer(ctx, id, address, nonvoter))
}

func (m membership) WaitForVote(ctx context.Context, id string) error {
	return clusterErrorToStatus(m.Node.WaitForVote(ctx, id))
}

// Join adds a node to the cluster, or promotes it. Before the node gets a vote, Join ensures that the content of S3
// objects and functions is replicated to enough nodes for the larger cluster.
func (p peerServer) Join(ctx context.Context, req *clusterv1.JoinRequest) (*clusterv1.JoinResponse, error) {
	if !p.node.IsLeader() {
		return p.PeerServer.Join(ctx, req)
	}
	if req.GetRemovePredecessor() {
		return &clusterv1.JoinResponse{}, p.membership.removePredecessor(ctx, req.GetId(), req.GetInstance())
	}
	unlock, err := p.membership.lockChanges(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if req.GetVoter() {
		if err := p.PreparePromotion(ctx, cluster.NameOf(req.GetId())); err != nil {
			return nil, status.Error(codes.Unavailable, apierr.FromGRPC(err).Message)
		}
	}
	return p.PeerServer.Join(ctx, req)
}

// joinCluster asks running nodes to add this node, until one does. It does nothing if the node is already ready,
// as when a member restarts.
func (s *Server) joinCluster(ctx context.Context) error {
	if len(s.cfg.Join) == 0 {
		return nil
	}
	if s.node.WaitStarted(ctx) != nil {
		// The node's Run reports why it did not start.
		return nil
	}
	if err := s.checkSameCluster(ctx); err != nil {
		return err
	}
	for {
		for _, i := range rand.Perm(len(s.cfg.Join)) {
			if s.node.Ready() == nil {
				s.joinErr.Store(nil)
				return nil
			}
			address := s.cfg.Join[i]
			if _, err := s.checkPeerKeysMatch(ctx, address); err != nil {
				return err
			}
			err := s.tryJoin(ctx, address)
			if err == nil || ctx.Err() != nil {
				s.joinErr.Store(nil)
				return nil
			}
			if errors.Is(err, cluster.ErrRemoved) {
				return err
			}
			err = fmt.Errorf("join by %s: %s", address, status.Convert(err).Message())
			if channel.Permanent(err) {
				return err
			}
			// Log each cause only once, because this loop repeats until there is a leader.
			if old := s.joinErr.Swap(&err); old == nil || (*old).Error() != err.Error() {
				s.cfg.Logger.Warn("could not join the cluster yet; retrying", "component", "cluster", "node", s.cfg.ID, "error", err)
			}
		}
		if !sched.Sleep(ctx, 500*time.Millisecond) {
			return nil
		}
	}
}

// removalCheckInterval is how often a node that misses heartbeats asks whether it was removed.
const removalCheckInterval = 250 * time.Millisecond

// joinAndWatchForRemoval joins the cluster, and then keeps checking that this node is still a member. If the node has been
// removed, it returns an error, which stops the node.
func (s *Server) joinAndWatchForRemoval(ctx context.Context) error {
	if err := s.joinCluster(ctx); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(removalCheckInterval):
		}
		if err := s.node.CheckNotRemoved(ctx); err != nil {
			return err
		}
	}
}

func (s *Server) tryJoin(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, s.node.Timing().Duration(liveness.Recovery))
	defer cancel()
	return s.node.RequestJoin(ctx, address)
}

// checkSameCluster returns an error if this node's data belongs to a different cluster than the one it is to
// join. Such a node would report itself ready, and never join.
func (s *Server) checkSameCluster(ctx context.Context) error {
	for _, address := range s.cfg.Join {
		if err := s.node.CheckSameCluster(ctx, address); errors.Is(err, cluster.ErrRefused) {
			return fmt.Errorf("join by %s: %w", address, err)
		}
	}
	return nil
}
