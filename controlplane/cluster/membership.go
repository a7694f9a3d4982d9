package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Peer is a cluster member as seen by this node.
type Peer struct {
	// ID is the member's name.
	ID      string
	RaftID  string
	Address string
	Voter   bool
	Leader  bool
	// Known reports whether this node can tell if the peer is reachable. The leader
	// can tell for all members, other nodes only for the leader and themselves.
	Known     bool
	Reachable bool
	// Applied is the index of the last log entry that the peer has applied. It is set only for this node.
	Applied uint64
	// LastContact is the time since the last contact with the peer; 0 for this node.
	LastContact time.Duration
	// IgnoresPings is true if the peer has not responded to this node's pings for some time.
	IgnoresPings bool
	// RoundTrip is the shortest of the latest round trips to the peer.
	RoundTrip time.Duration
	// ClockOffset is by how much the member's clock is ahead of Node.Now.
	ClockOffset time.Duration
}

// Peers returns the members.
func (n *Node) Peers(context.Context) ([]Peer, error) {
	r, t := n.raft.Load(), n.transport.Load()
	if r == nil {
		return nil, ErrNoLeader
	}
	leading, now := n.IsLeader(), time.Now()
	leader, _ := n.Leader()
	var peers []Peer
	for _, s := range r.GetConfiguration().Configuration().Servers {
		p := Peer{
			ID:      NameOf(s.ID),
			RaftID:  string(s.ID),
			Address: n.addressOf(s),
			Voter:   s.Suffrage == raft.Voter,
			Leader:  NameOf(s.ID) == leader,
		}
		var heard time.Time
		switch {
		case n.isSelf(s.ID):
			p.Known = true
			p.Applied = n.store.View().Index()
			heard = now
		case leading:
			p.Known, heard = true, t.lastContact(s.ID).answeredAt
		case p.Leader:
			p.Known, heard = true, r.LastContact()
		}
		if p.Known && !heard.IsZero() {
			p.LastContact = now.Sub(heard)
			p.Reachable = p.LastContact < 2*n.cfg.HeartbeatTimeout
		}
		n.describeTiming(&p)
		peers = append(peers, p)
	}
	return peers, nil
}

// MemberAddresses returns the addresses in the newest membership that this node knows.
func (n *Node) MemberAddresses() (addresses []string) {
	for _, s := range n.members() {
		addresses = append(addresses, n.addressOf(s))
	}
	return addresses
}

// WaitStarted waits until raft runs.
func (n *Node) WaitStarted(ctx context.Context) error {
	for n.raft.Load() == nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-n.stopped:
			return ErrStopped
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

// RemovePeer removes a member. It must be called on the leader. A node with a new data directory may then reuse the name.
func (n *Node) RemovePeer(ctx context.Context, name string) error {
	r := n.raft.Load()
	if !n.IsLeader() {
		return ErrNotLeader
	}
	members := n.members()
	member, found := members.named(name)
	switch {
	case !found:
		return fmt.Errorf("node %s is %w, which has %s", name, ErrNoMember, strings.Join(members.names(), ", "))
	case n.isSelf(member.ID):
		return n.deferToNextLeader(ctx)
	}
	return n.commitMembershipChange(ctx, func(timeout time.Duration) error {
		return n.futures.result(r.RemoveServer(member.ID, 0, timeout))
	})
}

// deferToNextLeader handles a request that would take the leader's own vote. It transfers the leadership and returns
// ErrNotLeader, so that the caller repeats the request on the next leader. If a leader appended such a change and then
// lost its office, it would have the longest log but never campaign, which can prevent every election.
func (n *Node) deferToNextLeader(ctx context.Context) error {
	if n.isOnlyVoter() {
		return fmt.Errorf("%w: node %s is the only voter", ErrRefused, n.cfg.ID)
	}
	if err := n.TransferLeader(ctx, ""); err != nil {
		return err
	}
	n.waitForLeader(ctx, n.cfg.ElectionTimeout)
	return ErrNotLeader
}

// commitMembershipChange waits for a membership change to be committed. After an error
// that wraps ErrUnknownOutcome it may still be committed.
func (n *Node) commitMembershipChange(ctx context.Context, change func(timeout time.Duration) error) error {
	if err := n.disk.err(); err != nil {
		return err
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	ctx, cancel := context.WithTimeout(ctx, 10*n.cfg.ElectionTimeout)
	defer cancel()
	// Wait in a goroutine, because raft does not respond while it is blocked on the disk.
	go func() {
		for changed := n.LeadershipChanged(); !n.gate.isShut(); changed = n.LeadershipChanged() {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
		giveUp(ErrLostLeadership)
	}()
	err := translateRaftError(n.futures.await(ctx.Done(), func() error {
		select {
		case n.membershipSem <- struct{}{}:
			defer func() { <-n.membershipSem }()
			return change(5 * n.cfg.ElectionTimeout)
		case <-ctx.Done():
			return raft.ErrEnqueueTimeout
		}
	}))
	if err != nil && errors.Is(context.Cause(ctx), ErrLostLeadership) {
		return ErrLostLeadership
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return err
}
