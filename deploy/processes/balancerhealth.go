package processes

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	// healthInterval is the interval between health checks, which ask each node whether it has contact with
	// the leader.
	healthInterval = time.Second
	// recheckInterval applies to a running node whose last check has failed. After an election, the clients of a former leader
	// wait for one check of another node, and then for one of their own node.
	recheckInterval = 250 * time.Millisecond
	// minLostTime is how long checks must have failed before a node's connections may be closed.
	// Requests that wait at the node outlast a cut of 1.3 s, after which the node needs up to 0.4 s to reach the leader.
	minLostTime = 1750 * time.Millisecond
	// minPausedTime replaces minLostTime for a node that the supervisor has paused.
	minPausedTime = time.Second
)

// nodeHealth describes a node's latest series of health checks with the same result.
type nodeHealth struct {
	isFailing bool
	// firstBegan and firstEnded are the times of the first check of the series, and the others those of the last check.
	firstBegan, firstEnded, lastBegan, lastEnded time.Time
}

// record adds a check that has just ended.
func (h *nodeHealth) record(began time.Time, hasPassed bool) {
	if hasPassed == h.isFailing {
		*h = nodeHealth{isFailing: !hasPassed, firstBegan: began, firstEnded: time.Now()}
	}
	h.lastBegan = began
	h.lastEnded = time.Now()
}

func (h nodeHealth) hasFailedFor(least time.Duration) bool {
	return h.isFailing && h.lastEnded.Sub(h.firstBegan) >= least
}

// failsDespite reports whether another node's checks prove that there was a leader while this node failed. All nodes fail
// during an election, but they neither begin nor end to fail at the same moment.
func (h nodeHealth) failsDespite(other nodeHealth) bool {
	return !other.isFailing && other.lastBegan.After(h.firstEnded) && other.firstEnded.Before(h.lastBegan)
}

// watchHealth checks all nodes until ctx ends. Each node has its own loop, so that a slow node delays no other node's checks.
func (f *apiBalancer) watchHealth(ctx context.Context) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	isWatched := map[*member]bool{}
	for {
		for _, n := range f.nodes() {
			if !isWatched[n] {
				isWatched[n] = true
				watchers.Go(func() { f.watchNode(ctx, n) })
			}
		}
		if !sched.Sleep(ctx, healthInterval) {
			return
		}
	}
}

// watchNode checks a node until ctx ends or the node is removed.
func (f *apiBalancer) watchNode(ctx context.Context, n *member) {
	var conn *grpc.ClientConn
	disconnect := func() {
		if conn != nil {
			_ = conn.Close()
			conn = nil
		}
	}
	defer disconnect()
	for ctx.Err() == nil && slices.Contains(f.nodes(), n) {
		began := time.Now()
		var err error
		if conn == nil {
			conn, err = n.Conn()
		}
		hasPassed := err == nil && f.hasLeaderContact(ctx, n, conn)
		f.recordHealth(n, began, hasPassed)
		if !hasPassed {
			// gRPC's reconnect backoff would delay noticing that the node is back.
			disconnect()
			f.closeConnsIfLost(n)
		}
		interval := healthInterval
		if !hasPassed && isAwake(n) {
			interval = recheckInterval
		}
		sched.Sleep(ctx, interval-time.Since(began))
	}
}

func (f *apiBalancer) recordHealth(n *member, began time.Time, hasPassed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	health := f.health[n]
	health.record(began, hasPassed)
	f.health[n] = health
}

// closeConnsIfLost closes the connections to a failing node if its clients would do better at another node. For the clients
// of a paused node, it is enough that another node can report its status.
//
// A node that is stopping fails its health checks while it finishes its requests, and closes its connections itself.
func (f *apiBalancer) closeConnsIfLost(n *member) {
	awake := slices.DeleteFunc(slices.Clone(f.nodes()), func(other *member) bool { return !isAwake(other) })
	_, leaving := n.flags()
	f.mu.Lock()
	defer f.mu.Unlock()
	isBetter := func(other *member) bool {
		return !slices.Contains(awake, n) || f.health[n].failsDespite(f.health[other])
	}
	least := minLostTime
	if !slices.Contains(awake, n) {
		least = minPausedTime
	}
	if !leaving && f.health[n].hasFailedFor(least) && slices.ContainsFunc(awake, isBetter) {
		for conn := range f.conns[n] {
			_ = conn.Close()
		}
	}
}

// hasLeaderContact asks a node whether it has contact with the leader.
func (f *apiBalancer) hasLeaderContact(ctx context.Context, n *member, conn *grpc.ClientConn) bool {
	if !isAwake(n) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, f.timing.Duration(liveness.QuickRead))
	defer cancel()
	answer, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{Service: adminv1.Admin_ServiceDesc.ServiceName})
	return err == nil && answer.GetStatus() == healthv1.HealthCheckResponse_SERVING
}
