package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// Peer is a cluster member as seen by this node.
type Peer struct {
	ID      string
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
		p := Peer{ID: string(s.ID), Address: n.addressOf(s), Voter: s.Suffrage == raft.Voter, Leader: string(s.ID) == leader}
		var heard time.Time
		switch {
		case p.ID == n.cfg.ID:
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
		peers = append(peers, p)
	}
	return peers, nil
}

// AddPeer adds a member, or changes the address or the voting status of an existing member. It must be
// called on the leader.
func (n *Node) AddPeer(ctx context.Context, id, address string, nonvoter bool) error {
	if id == "" || address == "" {
		return errors.New("a peer must have an id and an address")
	}
	r := n.raft.Load()
	if !n.IsLeader() {
		return ErrNotLeader
	}
	// Check that the new node responds at its address before adding it. An unreachable voter still counts
	// toward the size of the majority, so adding one would immediately stop a single-node cluster. The same
	// happens if a different node responds at the address.
	found, err := n.checkNewPeer(ctx, id, address)
	if err != nil {
		return err
	}
	if found == nil {
		return n.addOrUpdateMember(ctx, r, raft.ServerID(id), address, nonvoter)
	}
	// The change may need the node's acknowledgment, so the leader must already know how to reach it. A record of an
	// earlier node with this ID is outdated if that node is not a member.
	n.admission.recordAdmitted(id, found.GetNode() == nil)
	n.addresses.set(id, announcement{address: address, replaces: cmp.Or(n.memberAddress(id), address)})
	if err := n.identity.retainPeers(n.mayBeMember); err != nil {
		return err
	}
	if err := n.addOrUpdateMember(ctx, r, raft.ServerID(id), address, nonvoter); err != nil {
		return err
	}
	return n.recordIntroduction(found)
}

// checkNewPeer contacts the node at the address and checks that it can be added as a member with the given ID.
// It returns the node's introduction, or nil if Config.PeerConn is nil.
func (n *Node) checkNewPeer(ctx context.Context, id, address string) (*clusterv1.IntroduceResponse, error) {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host == "" || ip != nil && ip.IsUnspecified() {
		return nil, fmt.Errorf(
			"%w: other nodes can't reach %s at address %q: it must be HOST:PORT, which the node sets with --advertise",
			ErrRefused, id, address)
	}
	if err := n.gate.probe(address, time.Second); err != nil {
		return nil, fmt.Errorf("%w: node %s can't be reached at %s: %w", ErrUnreachable, id, address, err)
	}
	if n.cfg.PeerConn == nil {
		return nil, nil
	}
	found, err := n.sendIntroduce(ctx, address)
	switch {
	case errors.Is(err, ErrOtherCluster), err == nil && !n.mayBeInSameCluster(found):
		return nil, fmt.Errorf(
			"%w: node %s has the data of another cluster, with %s. Stop it, delete its directory (nodes/%s in its --data), and start it with --join",
			ErrRefused, found.GetId(), strings.Join(found.GetMembers(), ", "), found.GetId())
	case status.Code(err) == codes.FailedPrecondition:
		return nil, fmt.Errorf("%w by node %s: %s", ErrRefused, id, status.Convert(err).Message())
	case err != nil:
		return nil, fmt.Errorf("%w: node %s doesn't answer at %s: %w", ErrUnreachable, id, address, err)
	case found.GetId() != id:
		return nil, fmt.Errorf("%w: the node at %s is %s, not %s", ErrRefused, address, found.GetId(), id)
	}
	if known := n.identity.peerInstance(id); known != "" && known != found.GetInstance() && n.mayBeMember(id) {
		return nil, fmt.Errorf("%w: node %s is a member with another data directory. Remove it first", ErrRefused, id)
	}
	return found, nil
}

// mayBeInSameCluster reports whether a responding node can belong to the same cluster as this node. That is the case
// if either node has no data yet or knows the other.
func (n *Node) mayBeInSameCluster(found *clusterv1.IntroduceResponse) bool {
	own := n.memberIDs()
	return len(own) == 0 ||
		len(found.GetMembers()) == 0 ||
		slices.Contains(own, found.GetId()) ||
		slices.Contains(found.GetMembers(), n.cfg.ID)
}

// MemberAddresses returns the addresses in the newest membership that this node knows.
func (n *Node) MemberAddresses() (addresses []string) {
	if r := n.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			addresses = append(addresses, n.addressOf(s))
		}
	}
	return addresses
}

// memberAddress returns a node's address in the newest membership that this node knows, or "" if the node is not a
// member.
func (n *Node) memberAddress(id string) string {
	if r := n.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if string(s.ID) == id {
				return string(s.Address)
			}
		}
	}
	return ""
}

// memberIDs returns the ids in the newest membership that this node knows.
func (n *Node) memberIDs() (ids []string) {
	if r := n.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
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

// CheckSameCluster returns an error that wraps ErrRefused if the node at an address belongs to a different
// cluster. Two nodes with data from different clusters cannot join.
func (n *Node) CheckSameCluster(ctx context.Context, address string) error {
	if err := n.WaitStarted(ctx); err != nil {
		return err
	}
	// If the nodes know each other's IDs, one of them has probably been restored. The restored node must not stop
	// because the other is in its list of addresses, so both keep running and refuse each other.
	found, err := n.sendIntroduce(ctx, address)
	if found != nil && !n.mayBeInSameCluster(found) {
		return fmt.Errorf("%w: this node has the data of another cluster, with %s. To join that of %s, delete the directory %s first",
			ErrRefused, strings.Join(n.memberIDs(), ", "), found.GetId(), n.cfg.Dir)
	}
	return err
}

func (n *Node) addOrUpdateMember(ctx context.Context, r *raft.Raft, id raft.ServerID, address string, nonvoter bool) error {
	change := r.AddVoter
	if nonvoter {
		change = r.AddNonvoter
	}
	return n.commitMembershipChange(ctx, func(timeout time.Duration) raft.Future {
		return change(id, raft.ServerAddress(address), 0, timeout)
	})
}

// RemovePeer removes a member. It must be called on the leader. A node with a new data directory may then reuse the ID.
//
// To remove itself, the leader transfers the leadership and returns ErrNotLeader, so that the caller repeats the request
// on the next leader. If a leader appended its own removal and then lost its office, it would have the longest log but
// never campaign, which can prevent every election.
func (n *Node) RemovePeer(ctx context.Context, id string) error {
	r := n.raft.Load()
	if !n.IsLeader() {
		return ErrNotLeader
	}
	switch members := n.memberIDs(); {
	case !slices.Contains(members, id):
		return fmt.Errorf("node %s is %w, which has %s", id, ErrNoMember, strings.Join(members, ", "))
	case id == n.cfg.ID && n.isOnlyVoter():
		return fmt.Errorf("%w: node %s is the only voter", ErrRefused, id)
	case id == n.cfg.ID:
		if err := n.TransferLeader(ctx, ""); err != nil {
			return err
		}
		n.waitForLeader(ctx, n.cfg.ElectionTimeout)
		return ErrNotLeader
	}
	return n.commitMembershipChange(ctx, func(timeout time.Duration) raft.Future {
		return r.RemoveServer(raft.ServerID(id), 0, timeout)
	})
}

// commitMembershipChange waits for a membership change to be committed. After an error
// that wraps ErrUnknownOutcome it may still be committed.
func (n *Node) commitMembershipChange(ctx context.Context, change func(timeout time.Duration) raft.Future) error {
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
	err := translateRaftError(n.futures.await(ctx.Done(), func() error { return change(5 * n.cfg.ElectionTimeout).Error() }))
	if err != nil && errors.Is(context.Cause(ctx), ErrLostLeadership) {
		return ErrLostLeadership
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return err
}
