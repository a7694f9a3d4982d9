package load

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// waitUntilEdgesReady waits until every edge serves the prepared APIs.
func (l *Load) waitUntilEdgesReady(ctx context.Context) error {
	ctx, cancel := sched.WithTimeout(ctx, l.cfg.Sched, time.Minute, nil)
	defer cancel()
	conn, err := l.cfg.Transport.Dial(l.nodes()[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	settings, err := adminv1.NewAdminClient(conn).GetSettings(ctx, &adminv1.GetSettingsRequest{})
	if err != nil {
		return err
	}
	if l.dnsLimits, err = DNSLimitsFor(settings.GetSettings()); err != nil {
		return err
	}
	if _, err = l.waitForNewestVersion(ctx, edgesOnlyKinds); err != nil {
		return err
	}
	// Also send a request to each edge directly. The cluster's wait operation skips an edge that has been
	// out of contact for too long, for example after an earlier fault, and such an edge denies requests
	// until it reconnects.
	for _, m := range l.cfg.Members() {
		if m.Public == "" {
			continue
		}
		if err := l.waitUntilEdgeServes(ctx, m); err != nil {
			return fmt.Errorf("%s does not serve the prepared API: %w", m.Name, err)
		}
	}
	return nil
}

// waitUntilEdgeServes waits until the given edge allows a request.
func (l *Load) waitUntilEdgeServes(ctx context.Context, m Member) error {
	for {
		resp, body, err := l.getFromEdge(ctx, l.shop.host(), m, nil)
		switch {
		case err != nil:
		case resp.StatusCode == http.StatusOK:
			return nil
		default:
			err = fmt.Errorf("%s: %s", resp.Status, body)
		}
		if !l.pause(ctx, observeInterval) {
			return err
		}
	}
}

// These lists select which servers a request to wait for a configuration version covers: edges, DNS servers
// or both.
var (
	edgesOnlyKinds = []string{"edges"}
	allPlaceKinds  = []string{"edges", "dns"}
)

// AwaitConvergence waits until every edge and DNS server has the newest configuration version, and records the wait
// in the history. It then records the states of all nodes. Call it after the last fault has ended.
//
// edgesOnly skips the DNS servers. It is used after faults that delay DNS changes.
func (l *Load) AwaitConvergence(ctx context.Context, atMost time.Duration, edgesOnly bool) {
	ctx, cancel := sched.WithTimeout(ctx, l.cfg.Sched, atMost, nil)
	defer cancel()
	places, target := allPlaceKinds, ""
	if edgesOnly || l.dnsLimits.TooSlowToAwait() {
		// Wait only for the edges. With a slow or lossy DNS profile, or a fault that delays DNS changes,
		// even the DNS servers of a healthy cluster would take too long.
		places, target = edgesOnlyKinds, history.Edges
	}
	// Keep recording leaders and versions during the wait, because the regular observer stopped together
	// with the clients.
	observing, stop := context.WithCancel(ctx)
	group := sched.NewGroup(l.cfg.Sched, 1)
	group.Go(func() { l.cfg.Transport.Observe(observing) })
	l.recordWait(history.Settle, target, func() (uint64, error) { return l.waitForNewestVersion(ctx, places) })
	stop()
	group.Wait()
	l.RecordStateHashes(ctx)
}

// RecordStateHashes records the states of all nodes. It must be called when there are no more writes.
func (l *Load) RecordStateHashes(ctx context.Context) { l.cfg.Transport.RecordStateHashes(ctx) }

// waitForNewestVersion waits until the given kinds of places have the newest version. It asks any node that responds.
func (l *Load) waitForNewestVersion(ctx context.Context, kinds []string) (version uint64, err error) {
	for {
		for _, m := range l.nodes() {
			if version, err = l.cfg.Transport.Wait(ctx, m, kinds); err == nil || ctx.Err() != nil {
				return version, err
			}
		}
		if !l.pause(ctx, observeInterval) {
			return 0, err
		}
	}
}

// recordWait runs a wait, records it in the history, and reports whether it succeeded.
func (l *Load) recordWait(client, target string, wait func() (uint64, error)) bool {
	answered := l.cfg.Record.BeginCall(history.Line{Kind: history.Wait, Client: client, Target: target})
	version, err := wait()
	answered(func(line *history.Line) {
		line.Outcome, line.Version = history.OK, version
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
		}
	})
	return err == nil
}

// waitForEdges asks a node to wait until all edges have the newest version.
func (l *Load) waitForEdges(ctx context.Context, node Member) {
	l.recordWait("waiter", history.Edges, func() (uint64, error) { return l.cfg.Transport.Wait(ctx, node, edgesOnlyKinds) })
}

const visitInterval = 300 * time.Millisecond

// visitNodes calls visit for one node after another, until ctx ends.
func (l *Load) visitNodes(ctx context.Context, visit func(context.Context, Member)) {
	for n := 0; l.pause(ctx, visitInterval); n++ {
		if nodes := l.nodes(); len(nodes) > 0 {
			one, cancel := sched.WithTimeout(ctx, l.cfg.Sched, requestTimeout, nil)
			visit(one, nodes[n%len(nodes)])
			cancel()
		}
	}
}
