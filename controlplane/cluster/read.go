package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/liveness"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// readBatcher batches linearizable reads. Each batch needs one request for a read index, and all readers that arrive
// during a batch share the next batch. They must not join the batch in progress, because its index may
// predate a write that was acknowledged before they arrived.
type readBatcher struct {
	// wake signals that readers are waiting. It has capacity 1.
	wake chan struct{}

	mu     sync.Mutex
	closed bool
	next   *readBatch
}

type readBatch struct {
	done  chan struct{}
	index uint64
	err   error
}

func newReadBatcher() *readBatcher { return &readBatcher{wake: make(chan struct{}, 1)} }

func (r *readBatcher) joinNextBatch() (*readBatch, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, ErrStopped
	}
	if r.next == nil {
		r.next = &readBatch{done: make(chan struct{})}
		trySignal(r.wake)
	}
	return r.next, nil
}

func (r *readBatcher) takeBatch() *readBatch {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.next
	r.next = nil
	return next
}

func (r *readBatcher) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.next != nil {
		r.next.err = ErrStopped
		close(r.next.done)
	}
}

// ReadView returns a View that contains every write acknowledged, by any node,
// before the call. It waits for a leader for at most liveness.PatientRead.
func (n *Node) ReadView(ctx context.Context) (*state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, n.Timing().Duration(liveness.PatientRead))
	defer cancel()
	index, err := n.LatestIndex(ctx)
	if err != nil {
		return nil, err
	}
	return n.WaitIndex(ctx, index)
}

// termKey is the context key for the term in which a write must be proposed.
type termKey struct{}

// WriteView returns this node's current state, so that a caller can validate a write without a round trip
// to the other nodes. The caller must propose the write with the context that within returns, which ties
// the write to the current term.
//
// Once a leader has applied all entries of earlier terms, the state is stale only if another node has
// become the leader. Propose then refuses the write, because the term has changed. A caller that proposes
// nothing skips this check, so it must confirm its decision with ReadView.
func (n *Node) WriteView(ctx context.Context) (v *state.View, within func(context.Context) context.Context, err error) {
	if r := n.raft.Load(); r != nil && n.IsLeader() {
		// Read the term before the state. In the other order, a state from an earlier term could be paired
		// with the new term, and a write validated on that stale state would be accepted.
		term := r.CurrentTerm()
		if only, ok := ctx.Value(termKey{}).(uint64); ok && only != term {
			return nil, nil, ErrNotLeader
		}
		if n.awaitBarrier(ctx, term) {
			return n.store.View(), func(ctx context.Context) context.Context { return context.WithValue(ctx, termKey{}, term) }, nil
		}
	}
	v, err = n.ReadView(ctx)
	return v, nil, err
}

// awaitBarrier reports whether the barrier of a term has completed. A new leader waits for its barrier, which takes up to two
// round trips less than a linearizable read.
func (n *Node) awaitBarrier(ctx context.Context, term uint64) bool {
	done := *n.barrierDone.Load()
	if n.barrierTerm.Load() == term {
		return true
	}
	read, err := n.reads.joinNextBatch()
	if err != nil {
		return false
	}
	select {
	case <-done:
	case <-read.done:
	case <-ctx.Done():
	}
	return n.barrierTerm.Load() == term
}

// LatestIndex returns an index at or above that of every write acknowledged, by any
// node, before the call. It waits for a leader until ctx ends.
func (n *Node) LatestIndex(ctx context.Context) (uint64, error) {
	pause := time.Millisecond
	for {
		index, err := n.readIndex(ctx)
		if err == nil {
			return index, nil
		}
		if errors.Is(err, ErrStopped) {
			return 0, err
		}
		if blocked := n.WritesBlockedError(); blocked != nil {
			return 0, fmt.Errorf("%w: %w", ErrNoLeader, blocked)
		}
		select {
		case <-ctx.Done():
			if disk := n.DiskError(); disk != nil {
				// Include the disk error. The other nodes may well have a leader, and this node's disk may
				// be the real cause of the failure.
				return 0, fmt.Errorf("%w: %w", ErrNoLeader, disk)
			}
			if errors.Is(err, ErrNoLeader) {
				return 0, n.noLeaderError()
			}
			return 0, fmt.Errorf("%w: %w", ErrNoLeader, err)
		case <-time.After(pause):
		}
		pause = min(2*pause, max(20*time.Millisecond, n.cfg.MinPollInterval))
	}
}

// WaitIndex waits for a View at or after the index and returns it.
func (n *Node) WaitIndex(ctx context.Context, index uint64) (*state.View, error) {
	for {
		changed := n.store.Watch()
		if v := n.store.View(); v.Index() >= index {
			return v, nil
		}
		select {
		case <-changed:
		case <-n.stopped:
			return nil, ErrStopped
		case <-n.removed:
			return nil, fmt.Errorf("node %s %w; use another node", n.cfg.ID, ErrRemoved)
		case <-ctx.Done():
			return nil, fmt.Errorf("waiting for index %d at %d: %w", index, n.store.View().Index(), ctx.Err())
		}
	}
}

// StaleView returns the newest View of this node, which may lag behind the cluster.
func (n *Node) StaleView() *state.View { return n.store.View() }

// readIndex returns a read index for a linearizable read. It joins the next batch of readers (see readBatcher).
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	r, err := n.reads.joinNextBatch()
	if err != nil {
		return 0, err
	}
	select {
	case <-r.done:
		return r.index, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// runReadIndexLoop obtains a read index for each batch of waiting readers, one batch at a time.
func (n *Node) runReadIndexLoop(ctx context.Context, r *raft.Raft, t *transport) {
	defer n.reads.close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.reads.wake:
		}
		round := n.reads.takeBatch()
		if round == nil {
			continue
		}
		// Limit the attempt to two election timeouts, besides its round trips. After that long, the node being asked
		// has probably been replaced as leader.
		rctx, cancel := context.WithTimeout(ctx, 2*n.cfg.ElectionTimeout+3*n.Timing().RoundTrip)
		if n.IsLeader() {
			round.index, round.err = n.leaderReadIndex(rctx, r, t)
		} else {
			round.index, round.err = n.requestLeaderReadIndex(rctx)
		}
		cancel()
		close(round.done)
	}
}

// requestLeaderReadIndex returns the leader's read index. A follower uses it and then waits
// until its own View has reached the index.
func (n *Node) requestLeaderReadIndex(ctx context.Context) (uint64, error) {
	changed := n.LeadershipChanged()
	id, address := n.Leader()
	if address == "" || id == n.cfg.ID || n.cfg.PeerConn == nil {
		return 0, ErrNoLeader
	}
	conn, err := n.cfg.PeerConn(address)
	if err != nil {
		return 0, fmt.Errorf("reach the leader: %w", err)
	}
	// A call to a silent leader must not delay the reads under its successor, or this node's own barrier.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	resp, err := clusterv1.NewPeerClient(conn).ReadIndex(ctx, &clusterv1.ReadIndexRequest{})
	if err != nil {
		return 0, fmt.Errorf("ask leader %s for its index: %w", id, err)
	}
	return resp.GetIndex(), nil
}

// leaderReadIndex returns the index of the leader's own View, after verifying
// that no other leader can have acknowledged a later write.
func (n *Node) leaderReadIndex(ctx context.Context, r *raft.Raft, t *transport) (uint64, error) {
	// A new leader has all committed entries, but may not have applied them yet. It learns that they are
	// committed only when an entry of its own term commits (Ongaro's thesis, 6.4, step 1). So commit a raft
	// barrier once per term, which returns when all earlier entries are applied.
	term := r.CurrentTerm()
	if n.barrierTerm.Load() != term {
		barrier := func() error { return n.futures.result(r.Barrier(n.cfg.ElectionTimeout)) }
		if err := n.futures.await(ctx.Done(), barrier); err != nil {
			n.entryFailed.Store(true)
			return 0, fmt.Errorf("%w: barrier of term %d: %w", ErrNotLeader, term, err)
		}
		if r.CurrentTerm() != term {
			return 0, ErrNotLeader
		}
		n.barrierTerm.Store(term)
		close(*n.barrierDone.Swap(new(make(chan struct{}))))
	}
	if err := n.ensureClusterID(ctx.Done(), r); err != nil {
		return 0, err
	}
	// The order matters: record the time, read the index, and then confirm the leadership with requests
	// sent after that time. The index comes from the applied state (the View), because raft's own indexes
	// do not match it: CommitIndex counts no-op entries that are never applied, and AppliedIndex advances
	// too early.
	start := time.Now()
	index := n.store.View().Index()
	if err := n.confirmLeadership(ctx, r, t, term, start); err != nil {
		return 0, err
	}
	return index, nil
}

// confirmLeadership returns once a majority of the voters has accepted this node as leader of the term, in
// requests sent after start.
//
// Raft's VerifyLeader is too weak for this. It counts non-voters, and it counts responses to heartbeats
// sent before the call, which may predate another leader's election. So confirmLeadership sends its own
// heartbeats, and checks the transport's record of when each accepted request was sent. That record
// includes raft's own heartbeats.
func (n *Node) confirmLeadership(ctx context.Context, r *raft.Raft, t *transport, term uint64, start time.Time) error {
	look := time.NewTicker(max(10*time.Millisecond, n.cfg.MinPollInterval))
	defer look.Stop()
	for {
		servers := r.GetConfiguration().Configuration().Servers
		confirmed := t.quorumAckedSince(raft.ServerID(n.RaftID()), term, start, servers)
		if !n.leadsTerm(term) {
			return ErrNotLeader
		}
		if confirmed {
			return nil
		}
		for _, s := range servers {
			if s.Suffrage == raft.Voter && !n.isSelf(s.ID) && !t.lastContact(s.ID).sentInTermAfter(term, start) {
				n.heartbeats.maybeSend(s, func() error { return n.sendHeartbeat(t, s, term) })
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("confirm the leadership: %w", ctx.Err())
		case <-n.heartbeats.answered:
		case <-look.C:
			// Poll, because responses to raft's own heartbeats do not signal any channel.
		}
	}
}

func (n *Node) sendHeartbeat(t *transport, to raft.Server, term uint64) error {
	request := &raft.AppendEntriesRequest{
		RPCHeader: n.rpcHeader(),
		Term:      term,
	}
	// The response can be ignored here, because the transport itself records whether the peer accepted the
	// heartbeat.
	return t.AppendEntries(to.ID, to.Address, request, &raft.AppendEntriesResponse{})
}

// rpcHeader returns the header of this node's raft messages.
func (n *Node) rpcHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.RaftID()), Addr: []byte(n.cfg.Address)}
}

// notLeaderStatus returns the gRPC error for a request that only the leader can serve.
func notLeaderStatus() error { return status.Error(codes.FailedPrecondition, ErrNotLeader.Error()) }
