package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/liveness"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// ErrRemoved is wrapped by the error with which a node stops after it has been removed from its cluster.
var ErrRemoved = errors.New("was removed from its cluster")

// removedError returns the error with which a removed node stops. The message tells the operator what to do
// next.
func (n *Node) removedError() error {
	return fmt.Errorf("node %s %w. To add it again, delete its directory %s, and start it with --join", n.cfg.ID, ErrRemoved, n.cfg.Dir)
}

// isMember reports whether a node belongs to the cluster. Leader only.
func (n *Node) isMember(ctx context.Context, req *clusterv1.IsMemberRequest) (bool, error) {
	r := n.raft.Load()
	if !n.IsLeader() {
		return false, ErrNotLeader
	}
	members := n.members().ids()
	if req.GetByName() {
		members = namesOf(members)
	}
	if slices.Contains(members, req.GetId()) {
		return true, nil
	}
	// The node is missing from the newest membership, but its removal may not be committed yet. Commit a
	// barrier entry before answering, because that also commits all earlier entries.
	return false, n.futures.await(ctx.Done(), func() error { return n.futures.result(r.Barrier(n.cfg.ElectionTimeout)) })
}

// forwardedKey is the gRPC metadata key that marks an IsMember request which must not be forwarded again.
const forwardedKey = "postern-peer-forwarded"

// IsMember reports whether a node belongs to the cluster. Only the leader decides. A follower asks the leader, whose
// address the caller may not know.
func (s *PeerServer) IsMember(ctx context.Context, req *clusterv1.IsMemberRequest) (*clusterv1.IsMemberResponse, error) {
	leader, address := s.node.Leader()
	if leader != "" && leader != s.node.cfg.ID && len(metadata.ValueFromIncomingContext(ctx, forwardedKey)) == 0 {
		conn, err := s.node.cfg.PeerConn(address)
		if err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		return clusterv1.NewPeerClient(conn).IsMember(metadata.AppendToOutgoingContext(ctx, forwardedKey, "true"), req)
	}
	member, err := s.node.isMember(ctx, req)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &clusterv1.IsMemberResponse{Member: member}, nil
}

// CheckNotRemoved returns an error if the cluster has removed this node. Raft does not notify a removed node:
// its leader just falls silent, as if the network had failed. A node that misses heartbeats therefore asks the
// other nodes. The removal is recorded in the node's directory, so that the node cannot rejoin by itself.
func (n *Node) CheckNotRemoved(ctx context.Context) error {
	r := n.raft.Load()
	if r == nil || r.LastIndex() == 0 || n.cfg.PeerConn == nil {
		return nil
	}
	// Do not wait for the heartbeat timeout. A removed node would stay ready until then, although no read can succeed on it.
	if id, _ := n.Leader(); n.IsLeader() || id != "" && time.Since(r.LastContact()) < n.cfg.HeartbeatTimeout/3 {
		return nil
	}
	addresses := map[string]bool{}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		addresses[n.addressOf(s)] = true
	}
	for _, address := range n.configuredAddresses() {
		addresses[address] = true
	}
	delete(addresses, n.cfg.Address)
	for address := range addresses {
		conn, err := n.cfg.PeerConn(address)
		if err != nil {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, n.Timing().Duration(liveness.Call))
		answer, err := clusterv1.NewPeerClient(conn).IsMember(asking, &clusterv1.IsMemberRequest{Id: n.RaftID()})
		cancel()
		if err == nil && !answer.GetMember() {
			n.markRemoved()
			return errors.Join(n.removedError(), n.identity.setRemoved())
		}
	}
	return nil
}
