package search

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
)

// startJoining starts a node with an empty directory that asks to join.
func (w *world) startJoining(id, address string) *machine {
	m := w.newMachine(id, address)
	m.joining.Store(true)
	w.start(m)
	return m
}

// hasMember reports whether a machine is in the newest membership that the process knows.
func (p *process) hasMember(m *machine) bool {
	peers, _ := p.Peers(context.Background())
	return slices.ContainsFunc(peers, func(peer cluster.Peer) bool { return peer.RaftID == m.raftID() })
}

// waitUntilAdded waits a while for a leader to add a machine, and returns that leader or nil.
func (w *world) waitUntilAdded(m *machine) *machine {
	for began := time.Now(); time.Since(began) < 3*heartbeatTimeout; w.pass(5*time.Millisecond, nil) {
		if leader := w.leader(); leader != nil && leader.process.hasMember(m) {
			return leader
		}
	}
	return nil
}

// interruptJoin adds a node, and strikes that node or the leader between the addition and the promotion. If the cluster
// is full, it makes room for the next join instead.
func (a *action) interruptJoin() {
	if len(a.current()) >= maxNodes {
		a.removeNode()
		return
	}
	joiner := a.startJoining(a.newID(), a.newAddress())
	leader := a.waitUntilAdded(joiner)
	if leader == nil {
		return
	}
	// A join takes some round trips and disk writes.
	roundTime := a.settings.networkLatency + a.settings.diskLatency
	a.pass(between(a.choices, roundTime/2, 40*roundTime), nil)
	a.first = pick(a.choices, joiner, leader)
	switch a.choices.IntN(5) {
	case 0:
		a.crashFor(a.first)
	case 1:
		a.breakLinks(dropPackets, true)
	case 2:
		a.breakDisk(pick(a.choices, hangWrites, failWrites, delayWrites))
	case 3:
		a.transfer()
	default:
		a.loseJoinerDisk(joiner)
	}
}

// loseJoinerDisk destroys a node that has not caught up, checks that the cluster works without it, and lets it join
// again. A node whose log has reached its own addition may have a vote, so it only crashes.
func (a *action) loseJoinerDisk(joiner *machine) {
	a.crashFor(joiner)
	if joiner.process.hasMember(joiner) {
		return
	}
	joiner.restartAt = time.Time{}
	joiner.retired.Store(true)
	a.checkProgress(a.current())
	a.operate(func(ctx context.Context, leader *process) error { return leader.RemovePeer(ctx, joiner.id) })
	a.operations.Wait()
	a.startJoining(joiner.id, joiner.address)
}

// changeSuffrage demotes a voter, or promotes a non-voter.
func (a *action) changeSuffrage() {
	// The command must not overlap with a removal, which it would undo.
	a.operations.Wait()
	m := a.first
	leader := a.leader()
	// With voters that were never restored, no majority might remain.
	if leader == nil || m.retired.Load() || len(a.era.absent) > 0 {
		return
	}
	nonvoter := leader.process.IsVoter(m.id)
	m.demoted = m.demoted || nonvoter
	a.operate(func(ctx context.Context, leader *process) error {
		if !leader.hasMember(m) {
			return nil
		}
		return leader.AddPeer(ctx, m.id, m.address, nonvoter)
	})
	a.operations.Wait()
}

// runScenario runs one step in a healthy cluster.
func runScenario(t *testing.T, nodes int, scenario func(*action)) {
	t.Helper()
	s := schedule{
		settings: settings{
			nodes:          nodes,
			networkLatency: 10 * time.Millisecond,
			diskLatency:    10 * time.Millisecond,
			clientPause:    500 * time.Millisecond,
			snapshotBytes:  4 << 10,
		},
		steps: []step{{number: 1, kind: &kind{t.Name(), scenario}, pause: 8 * time.Second, second: 1, length: time.Minute}},
	}
	if f := run(t, s, discard); f != nil {
		t.Fatal(f)
	}
}

func TestSecondNodeLosesDiskWhileJoining(t *testing.T) {
	runScenario(t, 1, func(a *action) {
		joiner := a.startJoining(a.newID(), a.newAddress())
		a.waitUntilAdded(joiner)
		a.loseJoinerDisk(joiner)
		a.pass(5*time.Second, nil)
		if voters := a.first.process.voters(); len(voters) != 2 || slices.Contains(voters, joiner.raftID()) {
			a.fail(catchingUp, "the voters are %v, want n1 and the successor of %s", voters, joiner.raftID())
		}
	})
}

// The joining node restarts without a list of nodes to ask, and the leader that added it is gone.
func TestNextLeaderFinishesJoin(t *testing.T) {
	runScenario(t, 3, func(a *action) {
		joiner := a.startJoining(a.newID(), a.newAddress())
		a.waitUntilAdded(joiner)
		joiner.process.disk.inject(hangWrites, a.length)
		a.pass(3*time.Second, nil)
		if a.first.process.IsVoter(joiner.id) || joiner.process.Ready() == nil {
			a.fail(catchingUp, "a node with a hung disk votes or is ready\n%s", a.describe())
		}
		a.crashFor(a.first)
		a.crash(joiner, true)
		a.start(joiner)
		a.pass(progressBound, nil)
		if !joiner.process.IsVoter(joiner.id) {
			a.fail(catchingUp, "the new node has no vote\n%s", a.describe())
		}
	})
}

// The leader fails after a demotion could reach only the demoted node. The other three voters must elect a leader.
func TestLeaderFailsDuringDemotion(t *testing.T) {
	runScenario(t, 4, func(a *action) {
		leader := a.first
		demoted := a.second
		demoted.demoted = true
		others := slices.DeleteFunc(a.current(), func(m *machine) bool { return m == leader })
		ctx, cancel := context.WithTimeout(context.Background(), 2*heartbeatTimeout)
		defer cancel()
		a.operations.Go(func() { _ = leader.process.AddPeer(ctx, demoted.id, demoted.address, true) })
		for _, m := range others {
			if m != demoted {
				a.network.inject(route{leader.address, m.address}, dropPackets, a.length)
			}
		}
		a.operations.Wait()
		if leader.process.IsVoter(demoted.id) {
			a.fail(progress, "the leader has not begun the demotion")
		}
		a.crashFor(leader)
		a.checkProgress(others)
	})
}
