package cluster

import (
	"context"

	"github.com/hashicorp/raft"
)

// announceCommits tells the followers about a commit when no further entry follows it.
//
// Raft announces a commit with the next entry or, if none follows, after CommitTimeout. A short timeout
// causes a constant stream of messages, which would double the CPU use of an idle cluster. A long timeout
// delays reads on followers and updates to their edges. So the leader immediately sends the message that
// raft would send later: an empty AppendEntries for its term, whose previous entry is the committed entry.
// A follower that has that entry commits up to it, and other followers reject the message.
//
// Invariant: PrevLogEntry and LeaderCommitIndex are the index of one entry. This node created that entry
// as leader of the message's term, and has applied it.
func (n *Node) announceCommits(ctx context.Context, r *raft.Raft, t *transport) {
	messages := newPeerSender()
	defer messages.wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.committed:
		}
		last := n.fsm.last.Load()
		if last == nil || !n.leadsTerm(last.term) {
			continue
		}
		request := &raft.AppendEntriesRequest{
			RPCHeader: n.rpcHeader(), Term: last.term,
			PrevLogEntry: last.index, PrevLogTerm: last.term, LeaderCommitIndex: last.index,
		}
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if !n.isSelf(s.ID) && !t.isDown(s.ID) {
				messages.maybeSend(s, func() error { return t.AppendEntries(s.ID, s.Address, request, &raft.AppendEntriesResponse{}) })
			}
		}
	}
}
