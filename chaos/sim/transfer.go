package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/internal/sched"
)

// transferPollInterval is how often a leader checks whether its successor has caught up.
const transferPollInterval = 5 * time.Millisecond

var (
	errTransferInProgress = errors.New("a transfer of the leadership is in progress")
	errTransferTimeout    = errors.New("the transfer of the leadership timed out")
	errOnlyVoter          = errors.New("there is no other voter")
)

// transferToEach performs the operation transfer or try-transfer.
func (b *faultInjector) transferToEach(ctx context.Context, operation string, names []string) error {
	transfers := lab.Transfers{
		Sched:  b.clients,
		Record: b.recorder.addEvent,
		NewKey: func() string {
			b.lastFaultID++
			return fmt.Sprint(b.lastFaultID)
		},
		Leader:   func(context.Context) string { return b.leaderName() },
		Request:  b.requestTransfer,
		MustLead: operation == experiment.Transfer,
	}
	return transfers.ToEach(ctx, names)
}

// requestTransfer implements lab.Transfers.Request.
func (b *faultInjector) requestTransfer(ctx context.Context, leader, successor string) (asked bool, err error) {
	b.keepLoadActive(loadActiveTime)
	m := b.byName[leader]
	link := b.network.connect(b.clients, m.process)
	if link == nil {
		return false, errUnreachable
	}
	consensus := m.consensus
	ctx, cancel := sched.WithTimeout(ctx, b.clients, requestTimeout, nil)
	defer cancel()
	var failed error
	serve := func(ctx context.Context) {
		asked = true
		failed = consensus.transferLeadership(ctx, successor)
	}
	err = b.roundTrip(ctx, link, smallMessages, serve)
	return asked, errors.Join(err, failed)
}

// transferLeadership follows section 3.10 of Ongaro's thesis: the leader stops accepting writes, brings its successor
// up to date, and tells it to start an election. It gives up after an election timeout. If successor is empty, the
// most up-to-date peer succeeds.
func (c *raftNode) transferLeadership(ctx context.Context, successor string) error {
	switch {
	case c.role != roleLeader:
		return rpc.ErrNotLeader
	case c.transferring:
		return errTransferInProgress
	case len(c.peers) == 0:
		return errOnlyVoter
	case successor == "":
		successor = slices.MaxFunc(c.peers, func(a, b string) int { return cmp.Compare(c.matchIndex[a], c.matchIndex[b]) })
	}
	c.transferring = true
	defer func() { c.transferring = false }()
	term := c.term
	told := false
	for began := c.p.world.steady; c.role == roleLeader && c.term == term; {
		if c.p.world.steady-began > c.timeout || ctx.Err() != nil {
			return errTransferTimeout
		}
		if !told && c.matchIndex[successor] == c.lastIndex() {
			told = true
			timeoutNow := func(to *raftNode, reply func(func())) {
				to.inMainLoop(func() { to.handleTimeoutNow(term) })
				reply(func() {})
			}
			c.call(successor, headerBytes, timeoutNow, func() {})
		}
		c.p.Wait(ctx, transferPollInterval)
	}
	return nil
}

// handleTimeoutNow starts an election without a pre-vote, because the leader of the term has asked for it or is down.
func (c *raftNode) handleTimeoutNow(term uint64) {
	if term != c.term || c.role != roleFollower || c.disk.isFull() {
		return
	}
	c.electionTimer = nil
	c.startElection()
	c.inMainLoop(c.resetElectionTimer)
}

// uncallableTimeout is how long the pings of package cluster take to convince a leader that no majority can call it.
func (c *raftNode) uncallableTimeout() time.Duration { return 7 * max(c.timeout, time.Second) / 2 }

// yieldIfUncallable transfers the leadership if firewalls keep a majority from calling this leader.
func (c *raftNode) yieldIfUncallable() {
	if c.isCallableByMajority(c.id) {
		c.lastCallable = c.p.world.steady
	}
	if c.p.world.steady-c.lastCallable < c.uncallableTimeout() {
		return
	}
	c.lastCallable = c.p.world.steady
	if i := slices.IndexFunc(c.peers, c.isCallableByMajority); i >= 0 {
		// A failed transfer is repeated after the next timeout.
		c.p.startTask(func() { _ = c.transferLeadership(context.Background(), c.peers[i]) })
	}
}

// isCallableByMajority reports whether no firewall separates a node from a majority of the nodes that this leader hears.
func (c *raftNode) isCallableByMajority(id string) bool {
	isConnected := func(other string) bool {
		isHeard := other == c.id || c.p.world.steady-c.lastContact[other] < c.timeout
		return isHeard && !c.cluster.network.faultsBetween(id, other).firewall && !c.cluster.network.faultsBetween(other, id).firewall
	}
	connected := 0
	for _, other := range append([]string{c.id}, c.peers...) {
		if isConnected(other) {
			connected++
		}
	}
	return isConnected(id) && c.isMajority(connected)
}
