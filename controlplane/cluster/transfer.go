package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/sched"
)

// This file transfers the leadership as in section 3.10 of Ongaro's thesis: stop appending entries, wait until the
// successor has all of them, and send it a TimeoutNow message.
//
// Hazard: raft's own LeadershipTransfer must not be used. It sets a flag that makes the leader refuse every entry. If
// replication to the successor is blocked during two transfers, the goroutine that clears the flag never returns. The
// node then refuses all writes whenever it leads, until it is restarted (hashicorp/raft issue 696).

// transferPollInterval is how often a transfer checks the logs of the followers.
const transferPollInterval = 5 * time.Millisecond

// TransferLeader hands the leadership to the voter with this name, or to an up-to-date voter if id is empty. It must be
// called on the leader.
//
// The entry in flight is committed first, because raft would leave its outcome unknown. Later writes wait. If the
// transfer succeeds, they get ErrNotLeader, and can be retried on the next leader.
func (n *Node) TransferLeader(ctx context.Context, id string) error {
	r := n.raft.Load()
	if !n.IsLeader() {
		return ErrNotLeader
	}
	if id == n.cfg.ID {
		return nil
	}
	candidates, err := n.successors(r, id)
	if err != nil {
		return err
	}
	if err := n.transferTo(ctx, r, candidates); err != nil {
		return fmt.Errorf("transfer the leadership: %w", err)
	}
	if id == "" {
		return nil
	}
	leader := n.waitForLeader(ctx, n.cfg.ElectionTimeout)
	if leader != id {
		return fmt.Errorf("transfer the leadership: node %s did not win the election: %w", id, errTransferFailed)
	}
	return nil
}

var errTransferFailed = errors.New("check the node with postern status, and try again")

// HandOverLeadership transfers the leadership to another node before this node stops. Otherwise the other nodes would
// elect a leader only after noticing that this node is gone. HandOverLeadership does nothing if this node is not the
// leader or Config.KeepLeadership is set.
func (n *Node) HandOverLeadership(ctx context.Context) error {
	if n.cfg.KeepLeadership {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
	defer cancel()
	if err := n.TransferLeader(ctx, ""); !errors.Is(err, ErrNotLeader) {
		return err
	}
	return nil
}

// successors returns the voter with the name, or all other voters if id is empty.
func (n *Node) successors(r *raft.Raft, id string) ([]raft.Server, error) {
	voters := slices.DeleteFunc(slices.Clone(r.GetConfiguration().Configuration().Servers), func(s raft.Server) bool {
		return s.Suffrage != raft.Voter || n.isSelf(s.ID) || id != "" && NameOf(s.ID) != id
	})
	switch {
	case len(voters) > 0:
		return voters, nil
	case id == "":
		return nil, fmt.Errorf("%w: there is no other voter", ErrRefused)
	case slices.Contains(n.members().names(), id):
		return nil, fmt.Errorf("%w: node %s is not a voter", ErrRefused, id)
	}
	return nil, fmt.Errorf("node %s is %w, which has %s", id, ErrNoMember, strings.Join(n.members().names(), ", "))
}

// transferTo makes the first of the candidates that has the whole log start an election. It holds up writes for at most
// two election timeouts.
func (n *Node) transferTo(ctx context.Context, r *raft.Raft, candidates []raft.Server) error {
	term := r.CurrentTerm()
	catchingUp, cancel := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
	defer cancel()
	select {
	case n.entrySem <- struct{}{}:
		defer func() { <-n.entrySem }()
	case <-catchingUp.Done():
		return errors.New("the write in progress was not committed in time")
	}
	successor, err := n.waitForSuccessor(catchingUp, r, term, candidates)
	if err != nil {
		return err
	}
	return n.yieldTo(ctx, term, successor)
}

// waitForSuccessor returns a candidate that responds now and has the leader's last entry.
func (n *Node) waitForSuccessor(ctx context.Context, r *raft.Raft, term uint64, candidates []raft.Server) (raft.Server, error) {
	t := n.transport.Load()
	start := time.Now()
	for n.leadsTerm(term) {
		for _, s := range candidates {
			if c := t.lastContact(s.ID); c.sentInTermAfter(term, start) && c.lastLog == r.LastIndex() {
				return s, nil
			}
			n.heartbeats.maybeSend(s, func() error { return n.sendHeartbeat(t, s, term) })
		}
		if !sched.Sleep(ctx, transferPollInterval) {
			who := "no other voter responds and has"
			if len(candidates) == 1 {
				who = fmt.Sprintf("node %s does not respond or does not have", NameOf(candidates[0].ID))
			}
			return raft.Server{}, fmt.Errorf("%s the newest entries: %w", who, errTransferFailed)
		}
	}
	return raft.Server{}, ErrNotLeader
}

// yieldTo tells a follower to start an election, and waits until this node no longer leads the term.
func (n *Node) yieldTo(ctx context.Context, term uint64, successor raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.ElectionTimeout)
	defer cancel()
	send := func() error {
		request := &raft.TimeoutNowRequest{RPCHeader: n.rpcHeader()}
		return n.transport.Load().TimeoutNow(successor.ID, successor.Address, request, &raft.TimeoutNowResponse{})
	}
	// The message is repeated after an error, because a pooled connection may be broken.
	for sent := false; n.leadsTerm(term); {
		sent = sent || n.futures.await(ctx.Done(), send) == nil
		if !sched.Sleep(ctx, transferPollInterval) {
			return fmt.Errorf("node %s did not start an election: %w", NameOf(successor.ID), errTransferFailed)
		}
	}
	return nil
}

// waitForLeader returns the name of the leader as soon as this node knows one, or "" after the timeout.
func (n *Node) waitForLeader(ctx context.Context, timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		changed := n.LeadershipChanged()
		if id, _ := n.Leader(); id != "" {
			return id
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ""
		}
	}
}
