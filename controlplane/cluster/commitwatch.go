package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/sched"
)

// ErrCannotCommit is returned by CommitError and Ready on a leader that commits nothing.
var ErrCannotCommit = errors.New("the leader cannot commit writes, because no majority of the nodes stores them")

// commitTimeoutFactor is the number of election timeouts within which a leader must commit an entry.
const commitTimeoutFactor = 2

// CommitError returns ErrCannotCommit if this node leads but commits nothing. Otherwise it returns nil.
func (n *Node) CommitError() error {
	if term := n.cannotCommitIn.Load(); term != 0 && n.leadsTerm(term) {
		return ErrCannotCommit
	}
	return nil
}

// runCommitWatchLoop notices a leader that cannot commit. Raft only requires that a leader's heartbeats arrive, so such a
// leader would keep its office, and look healthy. An idle leader is not tested, because that would cost an fsync each time.
func (n *Node) runCommitWatchLoop(ctx context.Context, r *raft.Raft, t *transport, log *boundedLog) {
	for {
		committed := r.CommitIndex()
		waiting := r.LastIndex() > committed
		if !sched.Sleep(ctx, n.cfg.ElectionTimeout/2) {
			return
		}
		stalled := waiting && r.CommitIndex() == committed
		if failed := n.entryFailed.Swap(false); (stalled || failed) && n.IsLeader() {
			n.watchUntilCommit(ctx, r, t, log)
		}
	}
}

// watchUntilCommit commits a barrier entry. While that is overdue, it reports the problem, and gives the leadership to
// another node if this node cannot read its entries, or if they do not get through to a majority. A slow link or a slow disk
// is no reason to yield.
func (n *Node) watchUntilCommit(ctx context.Context, r *raft.Raft, t *transport, log *boundedLog) {
	defer n.cannotCommitIn.Store(0)
	term := r.CurrentTerm()
	earlierDamage := log.damage.Load()
	timeout := commitTimeoutFactor * n.cfg.ElectionTimeout
	// The barrier is repeated only after it has failed, so that the log does not grow while nothing is committed.
	barrier := func() error { return n.futures.result(r.Barrier(timeout)) }
	result := n.futures.start(barrier)
	for began := time.Now(); n.leadsTerm(term) && sched.Sleep(ctx, n.cfg.ElectionTimeout/10); {
		select {
		case err := <-result:
			if err == nil {
				return
			}
			result = n.futures.start(barrier)
		default:
		}
		if time.Since(began) < timeout {
			continue
		}
		if n.cannotCommitIn.Swap(term) != term {
			n.cfg.Logger.Warn("the leader cannot commit; check the disks of the other nodes and the network", "term", term)
		}
		followers, err := n.successors(r, "")
		if err == nil && (log.damage.Load() != earlierDamage || entriesMissMajority(t, followers)) {
			n.yieldToLongestLog(ctx, t, term, followers)
		}
	}
}

// entriesMissMajority reports whether messages with entries have failed for so many of the other voters that the rest is no
// majority. Those voters may still reach each other.
func entriesMissMajority(t *transport, followers []raft.Server) bool {
	working := 1
	for _, s := range followers {
		if !t.lastEntriesFailed(s.ID) {
			working++
		}
	}
	voters := len(followers) + 1
	return working <= voters/2
}

// yieldToLongestLog tells the responsive follower with the longest log to start an election.
func (n *Node) yieldToLongestLog(ctx context.Context, t *transport, term uint64, followers []raft.Server) {
	recently := time.Now().Add(-n.cfg.HeartbeatTimeout)
	followers = slices.DeleteFunc(followers, func(s raft.Server) bool { return !t.lastContact(s.ID).sentInTermAfter(term, recently) })
	if len(followers) == 0 {
		return
	}
	successor := slices.MaxFunc(followers, func(a, b raft.Server) int {
		return cmp.Compare(t.lastContact(a.ID).lastLog, t.lastContact(b.ID).lastLog)
	})
	if err := n.yieldTo(ctx, term, successor); err != nil {
		n.cfg.Logger.Debug("the leadership was not given to another node", "error", err)
	}
}
