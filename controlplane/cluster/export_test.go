package cluster

import (
	"context"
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
