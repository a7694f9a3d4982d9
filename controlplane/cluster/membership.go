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
		peers = append(peers, p)
	}
	return peers, nil
}

// AddPeer adds a member, or changes the address or the voting status of an existing member. It must be
// called on the leader.
func (n *Node) AddPeer(ctx context.Context, name, address string, nonvoter bool) error {
	if name == "" || address == "" {
		return errors.New("a peer must have an id and an address")
	}
	r := n.raft.Load()
	if !n.IsLeader() {
		return ErrNotLeader
	}
	// Check that the new node responds at its address before adding it. An unreachable voter still counts
	// toward the size of the majority, so adding one would immediately stop a single-node cluster. The same
	// happens if a different node responds at the address.
	found, err := n.checkNewPeer(ctx, name, address)
	if err != nil {
		return err
	}
	id := found.GetId()
	// The change may need the node's acknowledgment, so the leader must already know how to reach it.
	n.admission.recordAdmitted(id, found.GetNode() == nil)
	n.addresses.set(id, announcement{address: address, replaces: cmp.Or(n.members().address(id), address)})
	// A node of a release before 1.2.0 may have the raft ID of a former member.
	if err := n.identity.retainPeers(n.mayBeMember); err != nil {
		return err
	}
	if err := n.addOrUpdateMember(ctx, r, raft.ServerID(id), address, nonvoter); err != nil {
		return err
	}
	return n.recordIntroduction(found)
}

// checkNewPeer contacts the node at the address and checks that it can be added as a member with the given name. It
// returns the node's introduction.
func (n *Node) checkNewPeer(ctx context.Context, name, address string) (*clusterv1.IntroduceResponse, error) {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host == "" || ip != nil && ip.IsUnspecified() {
		return nil, fmt.Errorf(
			"%w: other nodes can't reach %s at address %q: it must be HOST:PORT, which the node sets with --advertise",
			ErrRefused, name, address)
	}
	if err := n.gate.probe(address, time.Second); err != nil {
		return nil, fmt.Errorf("%w: node %s can't be reached at %s: %w", ErrUnreachable, name, address, err)
	}
	found, err := n.sendIntroduce(ctx, address)
	id := found.GetId()
	switch {
	case errors.Is(err, ErrOtherCluster), err == nil && !n.mayBeInSameCluster(found):
		return nil, fmt.Errorf(
			"%w: node %s has the data of another cluster, with %s. Stop it, delete its directory (nodes/%s in its --data), and start it with --join",
			ErrRefused, NameOf(id), strings.Join(namesOf(found.GetMembers()), ", "), NameOf(id))
	case status.Code(err) == codes.FailedPrecondition:
		return nil, fmt.Errorf("%w by node %s: %s", ErrRefused, name, status.Convert(err).Message())
	case err != nil:
		return nil, fmt.Errorf("%w: node %s doesn't answer at %s: %w", ErrUnreachable, name, address, err)
	case NameOf(id) != name:
		return nil, fmt.Errorf("%w: the node at %s is %s, not %s", ErrRefused, address, NameOf(id), name)
	case CheckName(id, n.members().ids()) != nil, n.hasOtherInstance(id, found.GetInstance()):
		return nil, fmt.Errorf("%w: %w", ErrRefused, nameTakenError(name))
	}
	return found, nil
}

// RequestJoin asks the node at an address to have this node added as a voter. Call WaitStarted first. The error wraps
// ErrRemoved if another node has replaced this one.
func (n *Node) RequestJoin(ctx context.Context, address string) error {
	found, err := n.sendIntroduce(ctx, address)
	if err != nil {
		return err
	}
	// A leader of a release before 1.2.0 compares only raft IDs, and would add a second member of this name.
	if err := CheckName(n.RaftID(), found.GetMembers()); err != nil {
		// If this node has data, the member is its successor.
		return cmp.Or(n.CheckNotRemoved(ctx), err)
	}
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return err
	}
	_, err = clusterv1.NewPeerClient(conn).Join(ctx, &clusterv1.JoinRequest{
		Id:       n.RaftID(),
		Address:  n.cfg.Address,
		Voter:    true,
		Instance: n.InstanceID(),
	})
	return err
}

// mayBeInSameCluster reports whether a responding node can belong to the same cluster as this node. That is the case
// if either node has no data yet or knows the other.
func (n *Node) mayBeInSameCluster(found *clusterv1.IntroduceResponse) bool {
	own := n.members().names()
	return len(own) == 0 ||
		len(found.GetMembers()) == 0 ||
		slices.Contains(own, NameOf(found.GetId())) ||
		slices.Contains(namesOf(found.GetMembers()), n.cfg.ID)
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
			ErrRefused, strings.Join(n.members().names(), ", "), NameOf(found.GetId()), n.cfg.Dir)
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

// RemovePeer removes a member. It must be called on the leader. A node with a new data directory may then reuse the name.
//
// To remove itself, the leader transfers the leadership and returns ErrNotLeader, so that the caller repeats the request
// on the next leader. If a leader appended its own removal and then lost its office, it would have the longest log but
// never campaign, which can prevent every election.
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
	case n.isSelf(member.ID) && n.isOnlyVoter():
		return fmt.Errorf("%w: node %s is the only voter", ErrRefused, name)
	case n.isSelf(member.ID):
		if err := n.TransferLeader(ctx, ""); err != nil {
			return err
		}
		n.waitForLeader(ctx, n.cfg.ElectionTimeout)
		return ErrNotLeader
	}
	return n.commitMembershipChange(ctx, func(timeout time.Duration) raft.Future {
		return r.RemoveServer(member.ID, 0, timeout)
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
