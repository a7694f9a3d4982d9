package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// suffrage records whether a node is meant to vote. Raft's membership cannot tell a node that is catching up from a
// permanent non-voter, so each node stores this itself. A node with the zero value remains what the membership says.
type suffrage string

const (
	suffrageVoter    suffrage = "voter"
	suffrageNonvoter suffrage = "nonvoter"
)

const (
	// promotionTimeout limits one request for a vote.
	promotionTimeout = 30 * time.Second
	// joinerPatience is how long WaitForVote tolerates a node that does not work. It covers a restart.
	joinerPatience = 10 * time.Second
)

// SetSuffrage stores an operator's decision on whether this node votes.
func (s *PeerServer) SetSuffrage(_ context.Context, req *clusterv1.SetSuffrageRequest) (*clusterv1.SetSuffrageResponse, error) {
	if req.GetId() != s.node.RaftID() {
		return nil, status.Errorf(codes.FailedPrecondition, "this node is %s, not %s", s.node.RaftID(), req.GetId())
	}
	decision := suffrageNonvoter
	if req.GetVoter() {
		decision = suffrageVoter
	}
	if err := s.node.identity.setSuffrage(decision); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &clusterv1.SetSuffrageResponse{}, nil
}

func (n *Node) sendSuffrage(ctx context.Context, id, address string, voter bool) error {
	ctx, cancel := context.WithTimeout(ctx, n.Timing().Duration(liveness.PatientRead))
	defer cancel()
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return err
	}
	_, err = clusterv1.NewPeerClient(conn).SetSuffrage(ctx, &clusterv1.SetSuffrageRequest{Id: id, Voter: voter})
	return err
}

// IsVoter reports whether the member with a name votes in the newest membership that this node knows.
func (n *Node) IsVoter(name string) bool {
	member, found := n.members().named(name)
	return found && member.Suffrage == raft.Voter
}

// awaitsVote reports whether this node is meant to vote, but does not vote yet.
func (n *Node) awaitsVote() bool {
	return n.identity.wantsVote.Load() && !n.members().isVoter(n.RaftID())
}

// missingVoteError returns the reason why this node still waits for its vote, or nil if it does not wait.
func (n *Node) missingVoteError() error {
	if !n.awaitsVote() {
		return nil
	}
	if reason := n.promotionErr.Load(); reason != nil {
		return fmt.Errorf("the node has no vote yet: %w", *reason)
	}
	return errors.New("the node has no vote yet: it is copying the cluster's data")
}

// runPromotionLoop asks the current leader for a vote whenever this node lacks one that it is meant to have. The loop
// outlasts the join, because the next leader may discard a promotion, and an operator may promote a non-voter.
func (n *Node) runPromotionLoop(ctx context.Context) {
	for {
		pause := n.cfg.ElectionTimeout
		changed := n.LeadershipChanged()
		switch leader, _ := n.Leader(); {
		case leader == "" || !n.awaitsVote():
			n.promotionErr.Store(nil)
		case !n.caughtUp.Load() || !n.members().contains(n.RaftID()):
			pause = n.joinPollInterval()
		default:
			if err := n.requestPromotion(ctx); err != nil && ctx.Err() == nil {
				if old := n.promotionErr.Swap(&err); old == nil || (*old).Error() != err.Error() {
					n.cfg.Logger.Warn("this node has no vote yet; retrying", "reason", err)
				}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// joinPollInterval returns the interval at which the steps of a join check for progress.
func (n *Node) joinPollInterval() time.Duration {
	return max(n.cfg.ElectionTimeout/50, n.cfg.MinPollInterval)
}

// requestPromotion asks the leader for a vote, provided that commits would not have to wait for this node.
func (n *Node) requestPromotion(ctx context.Context) error {
	if n.cfg.FetchContent != nil {
		if err := n.cfg.FetchContent(ctx); err != nil {
			return err
		}
	}
	if err := n.DiskError(); err != nil {
		return err
	}
	// The log has grown meanwhile. As in Ongaro's thesis (4.2.1), the last round must take less than an election timeout.
	round, endRound := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
	defer endRound()
	_, err := n.ReadView(round)
	_, leader := n.Leader()
	if err != nil || leader == "" {
		return fmt.Errorf("it did not reach the leader's version within %v: check its disk and its link to the leader",
			n.cfg.ElectionTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, promotionTimeout)
	defer cancel()
	if err := n.sendJoin(ctx, leader, true); err != nil {
		return fmt.Errorf("ask the leader at %s: %s", leader, status.Convert(err).Message())
	}
	return nil
}

// promote gives a vote to the member with a raft ID.
func (n *Node) promote(ctx context.Context, id string) error {
	err := n.commitMembershipChange(ctx, func(timeout time.Duration) error {
		address := n.members().address(id)
		if address == "" {
			// AddVoter would undo the node's removal.
			return fmt.Errorf("node %s is %w", NameOf(id), ErrNoMember)
		}
		return n.futures.result(n.raft.Load().AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, timeout))
	})
	if err == nil {
		n.cfg.Logger.Info("a node has caught up, and now votes", "peer", NameOf(id))
	}
	return err
}

// demote takes the vote from the member with a raft ID.
func (n *Node) demote(ctx context.Context, id string) error {
	return n.commitMembershipChange(ctx, func(timeout time.Duration) error {
		return n.futures.result(n.raft.Load().DemoteVoter(raft.ServerID(id), 0, timeout))
	})
}

// holdBackDemotion delays a request until each membership in it that lists the receiver as a non-voter is committed. The
// commit does not need the receiver. The hazard is that of announcesRemoval.
func (n *Node) holdBackDemotion(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest) error {
	for _, entry := range req.Entries {
		if entry.Type != raft.LogConfiguration || entry.Index <= req.LeaderCommitIndex {
			continue
		}
		members := memberList(raft.DecodeConfiguration(entry.Data).Servers)
		if !members.contains(string(id)) || members.isVoter(string(id)) {
			continue
		}
		for {
			if !n.isReplicatingTo(req.Term, id, at) {
				return errNotReplicating
			}
			// A later promotion proves that the entry is committed. A new leader could not learn that from its commit index,
			// which may not advance without the receiver.
			isPromoted := entry.Index < n.lastIndex() && n.members().isVoter(string(id))
			if isPromoted || n.raft.Load().CommitIndex() >= entry.Index {
				break
			}
			time.Sleep(n.joinPollInterval())
		}
	}
	return nil
}

// WaitForVote waits until a member that AddPeer has added votes. It continues if another node becomes the leader, and
// fails if the member stops working.
func (n *Node) WaitForVote(ctx context.Context, name string) error {
	lastWorking := time.Now()
	for {
		member, found := n.members().named(name)
		if !found {
			return fmt.Errorf("node %s is %w: it was removed while it caught up", name, ErrNoMember)
		}
		// The semaphore is held until the promotion is committed.
		if member.Suffrage == raft.Voter && len(n.membershipSem) == 0 {
			return nil
		}
		switch err := n.checkJoiner(ctx, member); {
		case err == nil:
			lastWorking = time.Now()
		case errors.Is(err, ErrRefused):
			return err
		case time.Since(lastWorking) > joinerPatience:
			return fmt.Errorf("%w: node %s has no vote yet: %w. It gets its vote when it has caught up. "+
				"If it is lost, run `postern admin peers remove %[2]s`", ErrUnreachable, name, err)
		}
		if !sched.Sleep(ctx, n.cfg.ElectionTimeout/5) {
			return ctx.Err()
		}
	}
}

// checkJoiner returns nil if a member is on its way to a vote.
func (n *Node) checkJoiner(ctx context.Context, member raft.Server) error {
	address := n.addressOf(member)
	found, err := n.sendIntroduce(ctx, address)
	if err != nil || found.GetId() != string(member.ID) {
		return fmt.Errorf("it does not respond at %s", address)
	}
	if !found.GetWantsVote() && member.Suffrage != raft.Voter {
		return fmt.Errorf("%w: another command has made node %s a non-voter", ErrRefused, NameOf(member.ID))
	}
	if problem := found.GetDiskProblem(); problem != "" {
		return errors.New(problem)
	}
	return nil
}
