package sim

import (
	"context"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/controlplane/publish"
	"github.com/posternhq/postern/internal/sched"
)

const (
	observeEvery = 250 * time.Millisecond
	hashEvery    = 10 * time.Second
	waitEvery    = 300 * time.Millisecond
)

// These lists select which servers a request to wait for a configuration version covers: edges, DNS servers
// or both.
var (
	edges = []string{"edges"}
	all   = []string{"edges", "dns"}
)

// observe monitors the cluster, and records the current leader, the version of each edge and DNS server,
// and the state hash of each node.
func (l *load) observe(ctx context.Context) {
	l.record.event(l.lifetime.Added(l.shop.id + ".execute-api." + region + ".amazonaws.com"))
	l.record.event(l.lifetime.Clock())
	for _, m := range l.members {
		if bound := boundOf(m.name); bound > 0 {
			l.record.event(history.Line{Kind: history.Bound, Target: m.name, Within: bound.Microseconds()})
		}
	}
	leader, known := "", false
	versions := map[string]uint64{}
	hashed := l.world.now()
	for ctx.Err() == nil {
		if now := l.leader(); now != leader || !known {
			leader, known = now, true
			l.record.event(history.Line{Kind: history.Leader, Target: leader})
		}
		if m := l.running(leader); m != nil {
			for _, p := range m.node.barrier.Places(m.consensus.store.View()) {
				if p.GetVersion() > versions[p.GetId()] {
					versions[p.GetId()] = p.GetVersion()
					l.record.event(history.Line{Kind: history.Place, Target: p.GetId(), Version: p.GetVersion()})
				}
			}
		}
		if l.world.now()-hashed > hashEvery {
			hashed = l.world.now()
			l.hashes()
		}
		l.p.Wait(ctx, observeEvery)
		if l.rests() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
	}
}

// hashes records the states of all replicas.
func (l *load) hashes() {
	for _, name := range l.nodes {
		if m := l.running(name); m != nil && !m.process.paused {
			version, value := l.hashed[name].hash(m.consensus.store)
			l.record.event(history.Line{Kind: history.State, Target: name, Version: version, Value: value})
		}
	}
}

// waits repeatedly waits until all edges have the newest version.
func (l *load) waits(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		l.p.Wait(ctx, waitEvery)
		if l.rests() && l.settled {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
		one, cancel := sched.WithTimeout(ctx, l.p, patience, nil)
		answered := l.record.Call(history.Line{Kind: history.Wait, Client: "waiter", Target: history.Edges})
		rested := l.rests() && l.busy == 0
		version, err := l.waitAt(one, l.byName[l.nodes[n%len(l.nodes)]], edges)
		cancel()
		l.settled = err == nil && rested
		answered(func(line *history.Line) {
			if line.Outcome, line.Version = history.OK, version; err != nil {
				line.Outcome, line.Error = history.Failed, err.Error()
			}
		})
	}
}

// settle waits until the edges or DNS servers selected by places have the newest version. The state no
// longer changes by then, so settle also compares the states of all nodes.
func (l *load) settle(ctx context.Context, atMost time.Duration, places []string) {
	ctx, cancel := sched.WithTimeout(ctx, l.p, atMost, nil)
	defer cancel()
	line := history.Line{Kind: history.Wait, Client: history.Settle}
	if len(places) < len(all) {
		line.Target = history.Edges
	}
	answered := l.record.Call(line)
	version, err := l.wait(ctx, places)
	answered(func(line *history.Line) {
		if line.Outcome, line.Version = history.OK, version; err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
		}
	})
	for _, h := range l.hashed {
		// Drop the cache, so that supposedly unchanged records are hashed again.
		*h = hashed{}
	}
	for range 5 {
		l.hashes()
		l.p.Wait(ctx, 100*time.Millisecond)
	}
}

// wait waits until the kinds of servers listed in places (edges, DNS servers) have the newest version. It
// sends the request to any node that responds.
func (l *load) wait(ctx context.Context, places []string) (version uint64, err error) {
	for {
		for _, name := range l.nodes {
			if version, err = l.waitAt(ctx, l.byName[name], places); err == nil {
				return version, nil
			}
		}
		if l.p.Wait(ctx, observeEvery) == sched.Ended {
			return 0, err
		}
	}
}

// waitAt asks the node m to wait until the servers selected by places have the newest version. The leader
// handles the request.
func (l *load) waitAt(ctx context.Context, m *member, places []string) (version uint64, err error) {
	link := l.network.connect(l.p, m.process)
	if link == nil {
		l.p.Wait(ctx, nearest)
		return 0, errUnreachable
	}
	asked := m.node
	var failed error
	if err := l.exchange(ctx, link, overhead, func(ctx context.Context) { version, failed = asked.wait(ctx, places) }); err != nil {
		return 0, err
	}
	return version, failed
}

// wait models the admin service's wait operation. The leader waits itself, and other nodes forward the
// request to it.
func (n *node) wait(ctx context.Context, places []string) (version uint64, err error) {
	id, _ := n.consensus.Leader()
	if m := n.lab.running(id); id != "" && id != n.p.name && m != nil {
		link := n.lab.network.connect(n.p, m.process)
		if link == nil {
			return 0, errUnreachable
		}
		leader := m.node
		var failed error
		serve := func(ctx context.Context) { version, failed = leader.waitHere(ctx, places) }
		if err := n.lab.exchange(ctx, link, overhead, serve); err != nil {
			return 0, err
		}
		return version, failed
	}
	return n.waitHere(ctx, places)
}

func (n *node) waitHere(ctx context.Context, places []string) (version uint64, err error) {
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
