package processes

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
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
		"a node that is cut off":       {failedChecks: 2, hasLeader: true, wantClosed: true},
		"a node that is stopping":      {failedChecks: 2, hasLeader: true, isLeaving: true},
		"an election":                  {failedChecks: 2},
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
