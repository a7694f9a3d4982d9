package load

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/channel"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	observeInterval = 250 * time.Millisecond
	hashInterval    = 2 * time.Second
)

// observeCluster monitors the cluster, and records the current leader, the version of each edge and DNS server,
// and the state hash of each node.
func (l *Load) observeCluster(ctx context.Context) {
	o := &observer{load: l, versions: map[string]uint64{}}
	defer o.close()
	l.cfg.Record.AddEvent(l.dnsLimits.NameAddedLine(l.shop.host()))
	l.cfg.Record.AddEvent(l.dnsLimits.ClockSpeedLine())
	for _, m := range l.cfg.Members() {
		if m.MaxStaleness > 0 {
			l.cfg.Record.AddEvent(history.Line{Kind: history.Bound, Target: m.Name, Within: m.MaxStaleness.Microseconds()})
		}
	}
	o.recordForeignWrites(ctx)
	hashed, last := time.Now(), time.Now()
	for {
		now := time.Now()
		if jump := clockJump(last, now); jump.Abs() > minClockJump {
			l.cfg.Record.AddEvent(history.Line{Kind: history.Machine, Key: history.Clock, Value: fmt.Sprint(jump.Milliseconds())})
		}
		last = now
		o.recordStatus(ctx)
		if time.Since(hashed) > hashInterval {
			hashed = time.Now()
			o.recordStateHashes(ctx)
			o.recordForeignWrites(ctx)
		}
		select {
		case <-ctx.Done():
			o.recordForeignWrites(context.WithoutCancel(ctx))
			return
		case <-time.After(observeInterval):
		}
	}
}

// minClockJump is the smallest clock change that counts as a jump. Normal clock corrections between two samples
// are far smaller.
const minClockJump = 100 * time.Millisecond

// clockJump returns how far the wall clock jumped between two times, relative to the monotonic clock.
func clockJump(from, to time.Time) time.Duration {
	return to.Round(0).Sub(from.Round(0)) - to.Sub(from)
}

type observer struct {
	load *Load
	// lastAuditID identifies the last audit event that was examined in the search for writes by other users of
	// the cluster (see observer.recordForeignWrites).
	lastAuditID string
	// leader is the last Leader line, and termReadAt is the time at which the leader last reported its term.
	leader     history.Line
	termReadAt time.Time
	versions   map[string]uint64
	conns      map[string]*grpc.ClientConn
}

func (o *observer) close() {
	for _, conn := range o.conns {
		_ = conn.Close()
	}
}

func (o *observer) adminClient(m Member) adminv1.AdminClient {
	conn := o.conn(m)
	if conn == nil {
		return nil
	}
	return adminv1.NewAdminClient(conn)
}

// dialNode returns a gRPC connection whose writes the audit log attributes to the load.
func (l *Load) dialNode(m Member) (*grpc.ClientConn, error) {
	return channel.ToCluster("passthrough:///"+m.API, insecure.NewCredentials(), grpc.WithUserAgent(l.userAgent))
}

func (o *observer) conn(m Member) *grpc.ClientConn {
	conn := o.conns[m.API]
	if conn == nil {
		var err error
		if conn, err = o.load.dialNode(m); err != nil {
			return nil
		}
		if o.conns == nil {
			o.conns = map[string]*grpc.ClientConn{}
		}
		o.conns[m.API] = conn
	}
	return conn
}

// recordStatus asks all nodes for their status, concurrently because a node may hang. A node counts as the leader
// if it reports so itself, or if a node in contact with it does. Canceling ctx does not abort the queries,
// because an aborted query would be recorded as a lost leader.
func (o *observer) recordStatus(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	nodes := o.load.nodes()
	type answer struct {
		node   string
		status *adminv1.StatusResponse
		err    error
	}
	answers := make(chan answer, len(nodes))
	for _, m := range nodes {
		admin := o.adminClient(m)
		go func() {
			status, err := admin.Status(ctx, &adminv1.StatusRequest{})
			answers <- answer{m.Name, status, err}
		}()
	}
	leader := ""
	failures := map[string]error{}
	for range nodes {
		next := <-answers
		if next.err != nil {
			failures[next.node] = next.err
		}
		status := next.status
		if status.GetLeader() == "" {
			continue
		}
		leader = status.GetLeader()
		for _, p := range status.GetPlaces() {
			if p.GetVersion() > o.versions[p.GetId()] {
				o.versions[p.GetId()] = p.GetVersion()
				o.load.cfg.Record.AddEvent(history.Line{Kind: history.Place, Target: p.GetId(), Version: p.GetVersion()})
			}
		}
		break
	}
	if silent := silentNodesThatMayLead(failures, len(nodes)); leader == "" && len(silent) > 0 {
		o.recordFailedSample(silent)
		return
	}
	o.recordLeader(ctx, leader)
}

func (o *observer) recordStateHashes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, m := range o.load.nodes() {
		answer, err := o.adminClient(m).HashState(ctx, &adminv1.HashStateRequest{})
		if err == nil {
			o.load.cfg.Record.AddEvent(history.Line{
				Kind:    history.State,
				Target:  m.Name,
				Version: answer.GetIndex(),
				Value:   hex.EncodeToString(answer.GetHash()[:8]),
			})
		}
	}
}

// waitUntilEdgesReady waits until every edge serves the prepared APIs.
func (l *Load) waitUntilEdgesReady(ctx context.Context) error {
	o := &observer{load: l, versions: map[string]uint64{}}
	defer o.close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	settings, err := o.adminClient(l.nodes()[0]).GetSettings(ctx, &adminv1.GetSettingsRequest{})
	if err != nil {
		return err
	}
	if l.dnsLimits, err = DNSLimitsFor(settings.GetSettings()); err != nil {
		return err
	}
	if _, err = o.waitForNewestVersion(ctx, edgesOnlyKinds); err != nil {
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
		resp, body, err := l.getFromEdge(ctx, l.shop.host(), edgeDialer(m), nil)
		switch {
		case err != nil:
		case resp.StatusCode == http.StatusOK:
			return nil
		default:
			err = fmt.Errorf("%s: %s", resp.Status, body)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(observeInterval):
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
	o := &observer{load: l, versions: map[string]uint64{}}
	defer o.close()
	ctx, cancel := context.WithTimeout(ctx, atMost)
	defer cancel()
	places, target := allPlaceKinds, ""
	if edgesOnly || l.dnsLimits.TooSlowToAwait() {
		// Wait only for the edges. With a slow or lossy DNS profile, or a fault that delays DNS changes,
		// even the DNS servers of a healthy cluster would take too long.
		places, target = edgesOnlyKinds, history.Edges
	}
	answered := l.cfg.Record.BeginCall(history.Line{Kind: history.Wait, Client: history.Settle, Target: target})
	following, stop := context.WithCancel(ctx)
	followed := make(chan struct{})
	// Keep recording leaders and versions during the wait, because the regular observer stopped together
	// with the clients.
	go func() {
		defer close(followed)
		l.recordStatusUntilDone(following)
	}()
	version, err := o.waitForNewestVersion(ctx, places)
	stop()
	<-followed
	answered(func(line *history.Line) {
		if line.Outcome, line.Version = history.OK, version; err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
		}
	})
	o.sampleStateHashes(ctx)
}

// recordStatusUntilDone records the current leader and the version of each edge and DNS server until ctx ends, and once
// more afterwards.
func (l *Load) recordStatusUntilDone(ctx context.Context) {
	o := &observer{load: l, versions: map[string]uint64{}}
	defer o.close()
	for ctx.Err() == nil {
		o.recordStatus(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(observeInterval):
		}
	}
	o.recordStatus(ctx)
}

// RecordStateHashes records the states of all nodes. It must be called when there are no more writes.
func (l *Load) RecordStateHashes(ctx context.Context) {
	o := &observer{load: l, versions: map[string]uint64{}}
	defer o.close()
	o.sampleStateHashes(ctx)
}

func (o *observer) sampleStateHashes(ctx context.Context) {
	for range 5 {
		o.recordStateHashes(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// waitForNewestVersion waits until the kinds of servers listed in places (edges, DNS servers) have the newest version. It
// sends the request to any node that responds.
func (o *observer) waitForNewestVersion(ctx context.Context, places []string) (version uint64, err error) {
	for {
		for _, m := range o.load.nodes() {
			if version, err = o.waitForNewestVersionAt(ctx, m, places); err == nil || ctx.Err() != nil {
				return version, err
			}
		}
		select {
		case <-ctx.Done():
			return 0, err
		case <-time.After(observeInterval):
		}
	}
}

func (o *observer) waitForNewestVersionAt(ctx context.Context, m Member, places []string) (uint64, error) {
	stream, err := o.adminClient(m).Wait(ctx, &adminv1.WaitRequest{Kinds: places})
	if err != nil {
		return 0, err
	}
	var blocking []string
	for {
		answer, err := stream.Recv()
		if err != nil && len(blocking) > 0 {
			return 0, fmt.Errorf("%s: %w", strings.Join(blocking, ", "), err)
		}
		if err != nil {
			return 0, err
		}
		blocking = blocking[:0]
		for _, p := range answer.GetBlocking() {
			blocking = append(blocking, fmt.Sprintf("%s has version %d, not %d", p.GetId(), p.GetVersion(), answer.GetIndex()))
		}
		if answer.GetReached() {
			return answer.GetIndex(), nil
		}
	}
}
