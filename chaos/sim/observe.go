package sim

import (
	"context"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/controlplane/publish"
)

const (
	observeInterval = 250 * time.Millisecond
	hashInterval    = 10 * time.Second
)

// Observe implements load.Transport.
func (t *transport) Observe(ctx context.Context) {
	var recorded history.Line
	versions := map[string]uint64{}
	hashed := t.world.now()
	for ctx.Err() == nil {
		leader := t.leaderName()
		line := history.Line{Kind: history.Leader, Target: leader}
		if leader != "" {
			line.Term = t.byName[leader].consensus.term
		}
		if recorded.Kind == "" || line.Target != recorded.Target || line.Term != recorded.Term {
			recorded = line
			t.recorder.addEvent(line)
		}
		if m := t.runningMember(leader); m != nil {
			for _, p := range m.node.barrier.Places(m.consensus.store.View()) {
				if p.GetVersion() > versions[p.GetId()] {
					versions[p.GetId()] = p.GetVersion()
					t.recorder.addEvent(history.Line{Kind: history.Place, Target: p.GetId(), Version: p.GetVersion()})
				}
			}
		}
		if t.world.now()-hashed > hashInterval {
			hashed = t.world.now()
			t.sampleStateHashes()
		}
		t.clients.Wait(ctx, observeInterval)
		t.rests.wait(ctx)
	}
}

func (t *transport) sampleStateHashes() {
	for _, name := range t.nodes {
		if m := t.runningMember(name); m != nil && !m.process.paused {
			if t.hashers[name] == nil {
				t.hashers[name] = &stateHasher{}
			}
			version, value := t.hashers[name].hash(m.consensus.store)
			t.recorder.addEvent(history.Line{Kind: history.State, Target: name, Version: version, Value: value})
		}
	}
}

// RecordStateHashes implements load.Transport.
func (t *transport) RecordStateHashes(ctx context.Context) {
	// Drop the caches, so that supposedly unchanged records are hashed again.
	clear(t.hashers)
	for range 5 {
		t.sampleStateHashes()
		t.clients.Wait(ctx, 100*time.Millisecond)
	}
}

// Wait implements load.Transport.
func (t *transport) Wait(ctx context.Context, node load.Member, places []string) (version uint64, err error) {
	m := t.byName[node.Name]
	var failed error
	serve := func(ctx context.Context) { version, failed = m.node.waitForNewestVersion(ctx, places) }
	if err := t.exchange(ctx, m, smallMessages, serve); err != nil {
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
		if err := n.cluster.roundTrip(ctx, link, smallMessages, serve); err != nil {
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
