package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// maxTxnBytes limits the size of one transaction. It is far above the size of any API that one request
	// can write.
	maxTxnBytes = 16 << 20
	// maxEntryBytes and the count limit below cap how many queued transactions are batched into one log
	// entry. A larger transaction gets its own entry.
	maxEntryBytes = 512 << 10
	maxEntryTxns  = 1024

	// txnsField is the field number of statev1.Entry.txns.
	txnsField = 1
)

// proposal is one Txn in flight.
type proposal struct {
	// data is the encoded Txn.
	data []byte
	// term is the term in which the Txn must be proposed, or 0 for any term.
	term     uint64
	queuedAt time.Time
	state    atomic.Int32
	// resultCh receives the proposal's result. It has capacity 1.
	resultCh chan proposalResult
}

type proposalResult struct {
	result state.Result
	err    error
}

// These are the states of a proposal. A waiting proposal can be withdrawn, and a taken proposal is part of
// an entry.
const (
	proposalWaiting int32 = iota
	proposalTaken
	proposalWithdrawn
)

// proposalQueue holds the proposals that are not yet part of an entry. It is bounded by
// the number of callers, since each proposal has a caller waiting for it.
type proposalQueue struct {
	// wake has capacity 1 and signals that the queue may be non-empty.
	wake chan struct{}

	mu     sync.Mutex
	closed bool
	items  []*proposal
}

func newProposalQueue() *proposalQueue { return &proposalQueue{wake: make(chan struct{}, 1)} }

func (q *proposalQueue) add(p *proposal) bool {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return false
	}
	q.items = append(q.items, p)
	q.mu.Unlock()
	trySignal(q.wake)
	return true
}

// takeBatch removes from the queue as many proposals as fit into one log entry, and returns them.
func (q *proposalQueue) takeBatch() []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	var batch []*proposal
	size, n := 0, 0
	for ; n < len(q.items); n++ {
		p := q.items[n]
		if len(batch) > 0 && (size+len(p.data) > maxEntryBytes || len(batch) == maxEntryTxns) {
			break
		}
		if p.state.CompareAndSwap(proposalWaiting, proposalTaken) {
			batch = append(batch, p)
			size += len(p.data)
		}
	}
	if n == len(q.items) {
		q.items = nil
	} else {
		q.items = q.items[n:]
		trySignal(q.wake)
	}
	return batch
}

func (q *proposalQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items) == 0
}

// close rejects further proposals and returns the remaining ones.
func (q *proposalQueue) close() []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	left := q.items
	q.items = nil
	return left
}

func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Propose submits a transaction to the cluster and returns once it is applied on this node. Result holds
// the log index, and says whether a precondition (guard) of the transaction failed. On an error nothing was
// written, unless the error wraps ErrUnknownOutcome.
//
// Concurrent proposals are batched into one log entry to share its fsyncs. Each still has its own guards
// and result.
func (n *Node) Propose(ctx context.Context, txn *statev1.Txn) (state.Result, error) {
	if !n.IsLeader() {
		return state.Result{}, ErrNotLeader
	}
	if err := n.disk.err(); err != nil {
		return state.Result{}, err
	}
	// A Txn that the state can't apply would stop every replica, so it must not enter the log.
	if err := state.ValidateTxn(txn); err != nil {
		return state.Result{}, err
	}
	data, err := proto.Marshal(txn)
	if err != nil {
		return state.Result{}, fmt.Errorf("%w: %w", state.ErrMalformed, err)
	}
	if len(data) > maxTxnBytes {
		return state.Result{}, fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(data), maxTxnBytes)
	}
	term, _ := ctx.Value(termKey{}).(uint64)
	p := &proposal{data: data, term: term, queuedAt: time.Now(), resultCh: make(chan proposalResult, 1)}
	if !n.proposals.add(p) {
		return state.Result{}, ErrStopped
	}
	for {
		changed := n.LeadershipChanged()
		// Detect a hung disk here, which shuts the gate and so cuts the node off from its peers. Raft would
		// normally report the lost leadership, but cannot while it is blocked on the disk.
		if n.gate.isShut() {
			return state.Result{}, p.abandon(ErrNotLeader, ErrLostLeadership)
		}
		select {
		case a := <-p.resultCh:
			return a.result, a.err
		case <-ctx.Done():
			return state.Result{}, p.abandon(
				fmt.Errorf("waiting to propose: %w", ctx.Err()),
				fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err()))
		case <-changed:
		}
	}
}

// abandon tries to withdraw a proposal from the queue. If that succeeds, the proposal will never be
// written, and abandon returns the error unwritten. If the proposal is already part of a log entry, it
// returns the error unknown.
func (p *proposal) abandon(unwritten, unknown error) error {
	if p.state.CompareAndSwap(proposalWaiting, proposalWithdrawn) {
		return unwritten
	}
	return unknown
}

// runProposeLoop packs the queued proposals into log entries and commits one entry at a time. The queue fills
// while an entry is in flight, so batches grow as disks and CPUs get slower. down is closed when raft has
// stopped; the loop then stops waiting for the entry in flight, because raft may never respond.
func (n *Node) runProposeLoop(ctx context.Context, r *raft.Raft, down <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.proposals.wake:
		}
		n.entrySem <- struct{}{}
		n.proposeNextBatch(r, down)
		<-n.entrySem
	}
}

func (n *Node) proposeNextBatch(r *raft.Raft, down <-chan struct{}) {
	if err := n.ensureClusterID(down, r); err != nil {
		n.deliverResults(n.proposals.takeBatch(), nil, err)
		return
	}
	// Fail the proposals that were validated against the state of an earlier term, because another leader
	// may have written since. If the leader changes after this check, raft itself refuses the entry.
	batch := failProposalsOfOtherTerms(n.proposals.takeBatch(), r.CurrentTerm())
	if len(batch) == 0 {
		return
	}
	data := encodeEntry(batch)
	future := r.ApplyLog(raft.Log{Data: data, Extensions: dataChecksum(data)}, 0)
	err := translateRaftError(n.futures.await(down, func() error { return n.futures.result(future) }))
	var results []state.Result
	if err == nil {
		var ok bool
		if results, ok = future.Response().([]state.Result); !ok {
			err = fmt.Errorf("%w: the node can't apply it and stops", ErrUnknownOutcome)
		}
	}
	n.deliverResults(batch, results, err)
	if n.proposals.empty() {
		trySignal(n.committed)
	}
}

// failProposalsOfOtherTerms fails the proposals that require a different term with ErrNotLeader, and returns the remaining
// proposals.
func failProposalsOfOtherTerms(batch []*proposal, term uint64) []*proposal {
	return slices.DeleteFunc(batch, func(p *proposal) bool {
		past := p.term != 0 && p.term != term
		if past {
			p.resultCh <- proposalResult{err: ErrNotLeader}
		}
		return past
	})
}

// encodeEntry encodes a statev1.Entry from already encoded Txns.
func encodeEntry(batch []*proposal) []byte {
	size := 0
	for _, p := range batch {
		size += protowire.SizeTag(txnsField) + protowire.SizeBytes(len(p.data))
	}
	b := make([]byte, 0, size)
	for _, p := range batch {
		b = protowire.AppendTag(b, txnsField, protowire.BytesType)
		b = protowire.AppendBytes(b, p.data)
	}
	return b
}

// deliverResults sends the result of a log entry to each proposal in it.
func (n *Node) deliverResults(batch []*proposal, results []state.Result, err error) {
	if err == nil {
		n.metrics.entries.Inc()
		n.metrics.txns.Add(float64(len(results)))
	} else {
		n.entryFailed.Store(true)
	}
	for i, p := range batch {
		a := proposalResult{err: err}
		if err == nil {
			a.result = results[i]
			n.metrics.commit.Observe(time.Since(p.queuedAt).Seconds())
		}
		p.resultCh <- a
	}
}

// failQueuedProposals fails the proposals that are still queued and will never be written.
func (n *Node) failQueuedProposals() {
	for _, p := range n.proposals.close() {
		if p.state.CompareAndSwap(proposalWaiting, proposalTaken) {
			p.resultCh <- proposalResult{err: ErrStopped}
		}
	}
}
