package cluster

import (
	"context"

	"github.com/hashicorp/raft"
)

// Succeeds reports whether the node would start an election because the leader is gone.
func (n *Node) Succeeds(ctx context.Context, leader string) bool {
	return n.isLeaderDown(ctx, leader) && n.shouldCampaign(ctx, n.raft.Load(), leader, false)
}

// RecordedPeers returns the number of nodes whose instance this node has recorded.
func (n *Node) RecordedPeers() int {
	n.identity.mu.Lock()
	defer n.identity.mu.Unlock()
	return len(n.identity.Peers)
}

// Transport returns the transport of a running node, with which a test can send raft's messages.
func (n *Node) Transport() *raft.NetworkTransport { return n.transport.Load().NetworkTransport }
