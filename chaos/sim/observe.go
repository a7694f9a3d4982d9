package sim

import (
	"context"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/controlplane/publish"
	"github.com/posternhq/postern/internal/sched"
)

const (
	observeInterval = 250 * time.Millisecond
	hashInterval    = 10 * time.Second
	waitInterval    = 300 * time.Millisecond
)

// These lists select which servers a request to wait for a configuration version covers: edges, DNS servers
// or both.
var (
	edgesOnlyKinds = []string{"edges"}
	allPlaceKinds  = []string{"edges", "dns"}
)

// observeCluster monitors the cluster, and records the current leader, the version of each edge and DNS server,
// and the state hash of each node.
func (l *load) observeCluster(ctx context.Context) {
	l.recorder.addEvent(l.lifetime.NameAddedLine(l.shop.id + ".execute-api." + region + ".amazonaws.com"))
	l.recorder.addEvent(l.lifetime.ClockSpeedLine())
	for _, m := range l.members {
		if bound := l.maxStaleness.Of(m.name); bound > 0 {
			l.recorder.addEvent(history.Line{Kind: history.Bound, Target: m.name, Within: bound.Microseconds()})
		}
	}
	var recorded history.Line
	versions := map[string]uint64{}
	hashed := l.world.now()
	for ctx.Err() == nil {
		leader := l.leaderName()
		line := history.Line{Kind: history.Leader, Target: leader}
		if leader != "" {
			line.Term = l.byName[leader].consensus.term
		}
		if recorded.Kind == "" || line.Target != recorded.Target || line.Term != recorded.Term {
			recorded = line
			l.recorder.addEvent(line)
		}
		if m := l.runningMember(leader); m != nil {
			for _, p := range m.node.barrier.Places(m.consensus.store.View()) {
				if p.GetVersion() > versions[p.GetId()] {
					versions[p.GetId()] = p.GetVersion()
					l.recorder.addEvent(history.Line{Kind: history.Place, Target: p.GetId(), Version: p.GetVersion()})
				}
			}
		}
		if l.world.now()-hashed > hashInterval {
			hashed = l.world.now()
			l.recordStateHashes()
		}
		l.p.Wait(ctx, observeInterval)
		if l.isIdle() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
	}
}

func (l *load) recordStateHashes() {
	for _, name := range l.nodes {
		if m := l.runningMember(name); m != nil && !m.process.paused {
			version, value := l.hashers[name].hash(m.consensus.store)
			l.recorder.addEvent(history.Line{Kind: history.State, Target: name, Version: version, Value: value})
		}
	}
}

// runBarrierWaits repeatedly waits until all edges have the newest version.
func (l *load) runBarrierWaits(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		l.p.Wait(ctx, waitInterval)
		if l.isIdle() && l.settled {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
		one, cancel := sched.WithTimeout(ctx, l.p, requestTimeout, nil)
		answered := l.recorder.BeginCall(history.Line{Kind: history.Wait, Client: "waiter", Target: history.Edges})
		rested := l.isIdle() && l.inFlight == 0
		version, err := l.waitForNewestVersionAt(one, l.byName[l.nodes[n%len(l.nodes)]], edgesOnlyKinds)
		cancel()
		l.settled = err == nil && rested
		answered(func(line *history.Line) {
			if line.Outcome, line.Version = history.OK, version; err != nil {
				line.Outcome, line.Error = history.Failed, err.Error()
			}
		})
	}
}

// recordConvergence waits until the edges or DNS servers selected by places have the newest version. The state no
// longer changes by then, so recordConvergence also compares the states of all nodes.
func (l *load) recordConvergence(ctx context.Context, atMost time.Duration, places []string) {
	ctx, cancel := sched.WithTimeout(ctx, l.p, atMost, nil)
	defer cancel()
	line := history.Line{Kind: history.Wait, Client: history.Settle}
	if len(places) < len(allPlaceKinds) {
		line.Target = history.Edges
	}
	answered := l.recorder.BeginCall(line)
	version, err := l.waitForNewestVersion(ctx, places)
	answered(func(line *history.Line) {
		if line.Outcome, line.Version = history.OK, version; err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
		}
	})
	for _, h := range l.hashers {
		// Drop the cache, so that supposedly unchanged records are hashed again.
		*h = stateHasher{}
	}
	for range 5 {
		l.recordStateHashes()
		l.p.Wait(ctx, 100*time.Millisecond)
	}
}

// waitForNewestVersion waits until the kinds of servers listed in places (edges, DNS servers) have the newest version. It
// sends the request to any node that responds.
func (l *load) waitForNewestVersion(ctx context.Context, places []string) (version uint64, err error) {
	for {
		for _, name := range l.nodes {
			if version, err = l.waitForNewestVersionAt(ctx, l.byName[name], places); err == nil {
				return version, nil
			}
		}
		if l.p.Wait(ctx, observeInterval) == sched.Ended {
			return 0, err
		}
	}
}

// waitForNewestVersionAt asks the node m to wait until the servers selected by places have the newest version. The leader
// handles the request.
func (l *load) waitForNewestVersionAt(ctx context.Context, m *member, places []string) (version uint64, err error) {
	link := l.network.connect(l.p, m.process)
	if link == nil {
		l.p.Wait(ctx, minLatency)
		return 0, errUnreachable
	}
	asked := m.node
	var failed error
	serve := func(ctx context.Context) { version, failed = asked.waitForNewestVersion(ctx, places) }
	if err := l.roundTrip(ctx, link, headerBytes, serve); err != nil {
		return 0, err
	}
	return version, failed
}

// waitForNewestVersion models the admin service's wait operation. The leader waits itself, and other nodes forward the
// request to it.
func (n *node) waitForNewestVersion(ctx context.Context, places []string) (version uint64, err error) {
	id, _ := n.consensus.Leader()
	if m := n.cluster.runningMember(id); id != "" && id != n.p.name && m != nil {
		link := n.cluster.network.connect(n.p, m.process)
		if link == nil {
			return 0, errUnreachable
		}
		leader := m.node
		var failed error
		serve := func(ctx context.Context) { version, failed = leader.waitAsLeader(ctx, places) }
		if err := n.cluster.roundTrip(ctx, link, headerBytes, serve); err != nil {
			return 0, err
		}
		return version, failed
	}
	return n.waitAsLeader(ctx, places)
}

func (n *node) waitAsLeader(ctx context.Context, places []string) (version uint64, err error) {
	if !n.consensus.IsLeader() {
		return 0, publish.ErrNotLeader
	}
	result, err := n.barrier.Wait(ctx, 0, places, nil)
	if err != nil {
		return 0, err
	}
	if !result.GetReached() {
		return 0, errRejected
	}
	return result.GetIndex(), nil
}
