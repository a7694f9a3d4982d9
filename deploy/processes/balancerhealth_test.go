package processes

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

func TestElectionIsNoFailureOfOneNode(t *testing.T) {
	// Each character is one second, with a check that passes (+), fails (-) or has not ended (space).
	for name, c := range map[string]struct {
		node, other string
		want        bool
	}{
		"the node is cut off":                     {"+--", "+++", true},
		"all nodes wait for an election":          {"+---", "+---", false},
		"the other node finds the leader first":   {"+---", "+--+", false},
		"the node does not find the new leader":   {"+----", "+--++", true},
		"the other node has yet to miss a leader": {"+--", "++ ", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var node, other nodeHealth
			for i := range c.node {
				began := time.Now()
				time.Sleep(healthInterval / 2)
				node.record(began, c.node[i] == '+')
				if c.other[i] != ' ' {
					other.record(began, c.other[i] == '+')
				}
				time.Sleep(healthInterval / 2)
			}
			if got := node.failsDespite(other); got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}

func isOpen(pipe net.Conn) bool { return pipe.SetDeadline(time.Time{}) == nil }

func TestClientsLeaveOnlyForABetterNode(t *testing.T) {
	for name, c := range map[string]struct {
		failedChecks                                              int
		isPaused, isLeaving, isOtherPaused, hasLeader, wantClosed bool
	}{
		"a short cut":                  {failedChecks: 2, hasLeader: true},
		"a node that is cut off":       {failedChecks: 3, hasLeader: true, wantClosed: true},
		"a node that is stopping":      {failedChecks: 3, hasLeader: true, isLeaving: true},
		"an election":                  {failedChecks: 3},
		"a paused node in an election": {failedChecks: 2, isPaused: true, wantClosed: true},
		"a short pause":                {failedChecks: 1, isPaused: true},
		"all nodes are paused":         {failedChecks: 2, isPaused: true, isOtherPaused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			running := &Process{exited: make(chan struct{})}
			node := &member{Process: running, paused: c.isPaused, leaving: c.isLeaving}
			other := &member{Process: running, paused: c.isOtherPaused}
			f := newAPIBalancer(func() []*member { return []*member{node, other} }, "", "", nil, nil)
			conn, _ := net.Pipe()
			f.conns[node] = map[net.Conn]struct{}{conn: {}}
			for range c.failedChecks {
				f.recordHealth(node, time.Now(), false)
				f.recordHealth(other, time.Now(), c.hasLeader)
				time.Sleep(healthInterval)
			}
			f.closeConnsIfLost(node)
			if isOpen(conn) == c.wantClosed {
				t.Errorf("%s: the connection is open: %v", name, isOpen(conn))
			}
		})
	}
}

func TestBalancerFollowsANodesHealth(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, status := grpc.NewServer(), health.NewServer()
	healthv1.RegisterHealthServer(server, status)
	status.SetServingStatus(adminv1.Admin_ServiceDesc.ServiceName, healthv1.HealthCheckResponse_NOT_SERVING)
	node := &member{Process: &Process{API: listener.Addr().String(), exited: make(chan struct{})}}
	f := newAPIBalancer(func() []*member { return []*member{node} }, "", "", nil, nil)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	defer server.Stop()
	running.Go(func() { _ = server.Serve(listener) })
	running.Go(func() { f.watchHealth(t.Context()) })

	poll.Until(t, "a node without a leader gets no clients", func() bool { return !f.isHealthy(node) })
	status.Resume()
	poll.Until(t, "the node gets clients again", func() bool { return f.isHealthy(node) })
}

func TestNodeIsLostAfterATimeAndNotAfterANumberOfChecks(t *testing.T) {
	// A check fails at once under a cut, and only at its timeout under a black hole.
	for _, took := range []time.Duration{time.Millisecond, recheckInterval, healthInterval} {
		synctest.Test(t, func(t *testing.T) {
			var health nodeHealth
			for failing := took; failing < 2*minLostTime; failing += took {
				began := time.Now()
				time.Sleep(took)
				health.record(began, false)
				if got := health.hasFailedFor(minLostTime); got != (failing >= minLostTime) {
					t.Fatalf("after checks of %v have failed for %v, hasFailedFor returns %v", took, failing, got)
				}
			}
		})
	}
}
