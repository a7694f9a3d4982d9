package sim

import (
	"context"
	"time"

	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type termKey struct{}

// Propose implements service.Cluster.
func (c *raftNode) Propose(ctx context.Context, txn *statev1.Txn) (state.Result, error) {
	if err := state.ValidateTxn(txn); err != nil {
		return state.Result{}, err
	}
	if c.role != roleLeader || c.transferring {
		return state.Result{}, rpc.ErrNotLeader
	}
	if c.disk.isFull() {
		c.disk.countHit(fault.Full)
		return state.Result{}, rpc.ErrNotLeader
	}
	p := &proposal{txn: txn, done: make(chan struct{})}
	p.term, _ = ctx.Value(termKey{}).(uint64)
	c.queue = append(c.queue, p)
	c.flushProposals()
	if c.p.Wait(ctx, sched.Forever, p.done) == sched.Ended {
		return state.Result{}, status.FromContextError(ctx.Err()).Err()
	}
	return p.result, p.err
}

// ReadView implements service.Cluster.
func (c *raftNode) ReadView(ctx context.Context) (*state.View, error) {
	ctx, cancel := sched.WithTimeout(ctx, c.p, c.timing().Duration(liveness.PatientRead), errNoLeader)
	defer cancel()
	index, err := c.LatestIndex(ctx)
	if err != nil {
		return nil, err
	}
	return c.WaitIndex(ctx, index)
}

// WriteView implements service.Cluster.
func (c *raftNode) WriteView(ctx context.Context) (*state.View, func(context.Context) context.Context, error) {
	if term := c.term; c.awaitBarrier(ctx, term) {
		return c.store.View(), func(ctx context.Context) context.Context { return context.WithValue(ctx, termKey{}, term) }, nil
	}
	v, err := c.ReadView(ctx)
	return v, nil, err
}

// StaleView implements service.Cluster.
func (c *raftNode) StaleView() *state.View { return c.store.View() }

// WaitIndex implements service.Cluster.
func (c *raftNode) WaitIndex(ctx context.Context, index uint64) (*state.View, error) {
	for {
		changed := c.store.Watch()
		if v := c.store.View(); v.Index() >= index {
			return v, nil
		}
		if c.p.Wait(ctx, sched.Forever, changed) == sched.Ended {
			return nil, errNoLeader
		}
	}
}

// LatestIndex returns an index at or above that of every write acknowledged, by any node,
// before the call.
func (c *raftNode) LatestIndex(ctx context.Context) (uint64, error) {
	for pause := time.Millisecond; ; pause = min(2*pause, 20*time.Millisecond) {
		if index, ok := c.readIndex(ctx); ok {
			return index, nil
		}
		if c.p.Wait(ctx, pause) == sched.Ended {
			return 0, errNoLeader
		}
	}
}

// readBatch is a group of readers that share a read index.
type readBatch struct {
	done  chan struct{}
	index uint64
	ok    bool
}

// readIndex joins the next batch of readers, because the index of the batch in progress may be too old.
func (c *raftNode) readIndex(ctx context.Context) (uint64, bool) {
	if c.nextRead == nil {
		c.nextRead = &readBatch{done: make(chan struct{})}
	}
	batch := c.nextRead
	if !c.reading {
		c.reading = true
		c.p.Go(c.serveReadBatches)
	}
	c.p.Wait(ctx, sched.Forever, batch.done)
	return batch.index, batch.ok
}

func (c *raftNode) serveReadBatches() {
	for c.nextRead != nil {
		batch := c.nextRead
		c.nextRead = nil
		batch.index, batch.ok = c.obtainReadIndex()
		close(batch.done)
	}
	c.reading = false
}

func (c *raftNode) obtainReadIndex() (uint64, bool) {
	ctx, cancel := sched.WithTimeout(context.Background(), c.p, 2*c.timeout, nil)
	defer cancel()
	c.cancelRead = cancel
	if c.role == roleLeader {
		return c.leaderReadIndex(ctx)
	}
	m := c.cluster.runningMember(c.leader)
	if c.leader == "" || m == nil {
		return 0, false
	}
	link := c.cluster.network.connect(c.p, m.process)
	if link == nil {
		return 0, false
	}
	var index uint64
	var ok bool
	err := c.cluster.roundTrip(ctx, link, smallMessages, func(ctx context.Context) {
		if m.consensus.role == roleLeader {
			index, ok = m.consensus.readIndex(ctx)
		}
	})
	return index, err == nil && ok
}

// leaderReadIndex returns the log index of the leader's current state. It first waits until a majority has
// answered heartbeats sent after the call began, which proves that this node is still the leader.
func (c *raftNode) leaderReadIndex(ctx context.Context) (uint64, bool) {
	term := c.term
	if !c.awaitBarrier(ctx, term) {
		return 0, false
	}
	index := c.store.View().Index()
	c.round++
	for c.leadsTerm(term) {
		votes := 1
		for _, id := range c.peers {
			if c.ackedRound[id] == c.round {
				votes++
			}
		}
		if c.isMajority(votes) {
			return index, true
		}
		for _, id := range c.peers {
			if c.ackedRound[id] < c.round {
				c.sendHeartbeat(lane{id, forReads}, func(bool) {})
			}
		}
		if c.p.Wait(ctx, sched.Forever, c.progressed) == sched.Ended {
			break
		}
	}
	return 0, false
}

// awaitBarrier reports whether this node leads in the term, once it has applied the entries of earlier leaders.
func (c *raftNode) awaitBarrier(ctx context.Context, term uint64) bool {
	for c.leadsTerm(term) && c.appliedIndex < c.barrierIndex {
		if c.p.Wait(ctx, sched.Forever, c.progressed, c.leadershipChanged) == sched.Ended {
			return false
		}
	}
	return c.leadsTerm(term)
}

// IsLeader implements rpc.Leadership.
func (c *raftNode) IsLeader() bool { return c.role == roleLeader }

// Leader implements rpc.Leadership. The address of a node is its name.
func (c *raftNode) Leader() (id, address string) { return c.leader, c.leader }

// LeadershipChanged implements rpc.Leadership.
func (c *raftNode) LeadershipChanged() <-chan struct{} { return c.leadershipChanged }

// Term returns the current term.
func (c *raftNode) Term() uint64 { return c.term }

// respondingPeers returns what a real node measures with its pings.
func (c *raftNode) respondingPeers() (peers []liveness.Peer) {
	network := c.cluster.network
	for _, name := range c.cluster.nodes {
		if p := network.processes[name]; p == nil || p.paused || p == c.p {
			continue
		}
		out, back := network.faultsBetween(c.p.name, name), network.faultsBetween(name, c.p.name)
		if !network.isCut(c.p.name, name) && !out.blackhole && !back.blackhole {
			peers = append(peers, liveness.Peer{RoundTrip: out.delay + back.delay, IsVoter: true, IsLeader: name == c.leader})
		}
	}
	return peers
}

// timing corresponds to cluster.Node.Timing.
func (c *raftNode) timing() liveness.Timing {
	timing := liveness.Timing{HeartbeatTimeout: c.cluster.heartbeatTimeout}
	for _, peer := range c.respondingPeers() {
		timing.RoundTrip = max(timing.RoundTrip, peer.RoundTrip)
	}
	return timing
}

// contactTiming corresponds to cluster.Node.ContactTiming.
func (c *raftNode) contactTiming() liveness.Timing {
	timing := c.timing()
	if !c.IsLeader() {
		timing.RoundTrip = liveness.ContactRoundTrip(c.respondingPeers(), len(c.cluster.nodes)/2)
	}
	return timing
}
