package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// A node with both Config.Bootstrap and Config.Join cannot tell from an empty directory whether the cluster is new or
// the node has lost its data. It asks the other nodes, and does not start raft until it knows.

const (
	// discoveryInterval is the pause between two rounds of asking the other nodes.
	discoveryInterval = 200 * time.Millisecond
	// removePredecessorTimeout limits one attempt to remove the old member, which may have to copy objects.
	removePredecessorTimeout = time.Minute
)

// discoverCluster waits until this node, which has no data, can safely start raft. If isNew is true, the node is an
// initial voter of a new cluster. Otherwise a cluster exists, and no member has this node's name.
func (n *Node) discoverCluster(ctx context.Context) (isNew bool, err error) {
	defer n.discoveryErr.Store(nil)
	for {
		var obstacle error
		leader, member := n.findLeader(ctx)
		switch {
		case leader == nil:
			obstacle = n.checkClusterIsNew(ctx)
			if obstacle == nil {
				return true, nil
			}
		case member:
			obstacle = n.removePredecessor(ctx, leader)
		default:
			return false, nil
		}
		if obstacle != nil && ctx.Err() == nil {
			if old := n.discoveryErr.Swap(&obstacle); old == nil || (*old).Error() != obstacle.Error() {
				n.cfg.Logger.Warn("this node has no data, and waits for the other nodes", "reason", obstacle)
			}
		}
		if !sched.Sleep(ctx, discoveryInterval) {
			return false, ctx.Err()
		}
	}
}

// configuredAddresses returns the addresses of the other nodes in Config.Bootstrap and Config.Join.
func (n *Node) configuredAddresses() []string {
	addresses := slices.Clone(n.cfg.Join)
	for _, s := range n.cfg.Bootstrap {
		addresses = append(addresses, s.Address)
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(address string) bool { return address == n.cfg.Address })
}

// findLeader returns a node that has contact with a leader, or nil, and whether a member of that leader's cluster has
// this node's name.
func (n *Node) findLeader(ctx context.Context) (contact clusterv1.PeerClient, member bool) {
	for _, address := range n.configuredAddresses() {
		conn, err := n.cfg.PeerConn(address)
		if err != nil {
			continue
		}
		peer := clusterv1.NewPeerClient(conn)
		asking, cancel := context.WithTimeout(ctx, n.Timing().Duration(liveness.Call))
		response, err := peer.IsMember(asking, &clusterv1.IsMemberRequest{Id: n.cfg.ID, ByName: true})
		cancel()
		if err == nil {
			return peer, response.GetMember()
		}
	}
	return nil, false
}

// checkClusterIsNew returns nil if every other initial voter confirms that it has never received an entry from a
// leader. A majority is not enough, because two nodes that lost their disks would found a second cluster.
func (n *Node) checkClusterIsNew(ctx context.Context) error {
	if !slices.Contains(n.cfg.Bootstrap, Server{ID: n.cfg.ID, Address: n.cfg.Address}) {
		return fmt.Errorf("node %s is not in --peers, and no node of --peers or --join has a leader", n.cfg.ID)
	}
	for _, address := range n.configuredAddresses() {
		response, err := n.askIfLeaderDown(ctx, address, "")
		if response.GetLastIndex() > 1 {
			return fmt.Errorf("the cluster of the node at %s has no leader: start a majority of its nodes "+
				"with their data, or restore a backup with `postern admin snapshot restore`", address)
		}
		if err != nil && slices.ContainsFunc(n.cfg.Bootstrap, func(s Server) bool { return s.Address == address }) {
			return fmt.Errorf("the node at %s does not respond: a new cluster needs all nodes of --peers to run", address)
		}
	}
	return n.checkPeersForLostData(ctx)
}

// removePredecessor asks the leader to remove the member that has this node's name.
func (n *Node) removePredecessor(ctx context.Context, contact clusterv1.PeerClient) error {
	ctx, cancel := context.WithTimeout(ctx, removePredecessorTimeout)
	defer cancel()
	// The request has no address, so that an older leader, which takes it for an ordinary Join, refuses it.
	_, err := contact.Join(ctx, &clusterv1.JoinRequest{Id: n.cfg.ID, Instance: n.InstanceID(), RemovePredecessor: true})
	if err != nil {
		return fmt.Errorf("node %s is still a member: %s. If its data is lost, run `postern admin peers remove %s`",
			n.cfg.ID, status.Convert(err).Message(), n.cfg.ID)
	}
	n.cfg.Logger.Warn("this node was a member but has no data, so the cluster has removed it; it joins as a new member")
	return nil
}

// CheckSuccessor returns nil if the given instance responds at a member's address, and has no data. The member can then
// be removed. A second process that uses the name of a member by accident fails this check.
func (n *Node) CheckSuccessor(ctx context.Context, id, instance string) error {
	peers, err := n.Peers(ctx)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == id })
	if i < 0 {
		return status.Errorf(codes.NotFound, "node %s is %v", id, ErrNoMember)
	}
	found, err := n.sendIntroduce(ctx, peers[i].Address)
	if err != nil || found.GetId() != id || found.GetInstance() != instance || len(found.GetMembers()) > 0 {
		return status.Errorf(codes.FailedPrecondition, "the leader does not find the empty node at the member's address %s",
			peers[i].Address)
	}
	return nil
}

// DiscoveryError returns the reason why a node without data has not started raft yet, or nil.
func (n *Node) DiscoveryError() error {
	if err := n.discoveryErr.Load(); err != nil {
		return *err
	}
	return nil
}

// IsFounder reports whether this node's directory began as that of an initial voter. Call WaitStarted first.
func (n *Node) IsFounder() bool { return n.identity.isFounder() }
