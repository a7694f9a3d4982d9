package controlplane

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	"github.com/posternhq/postern/test/poll"
)

// A follower repeatedly loses its connections to the leader, which remains the leader. The writes of the
// follower's clients still succeed, and none takes effect twice.
func TestBrokenConnectionsRepeatNoWrite(t *testing.T) {
	c := startTrio(t, nil)
	follower := c.others(c.leader(t, c.nodes...))[0]
	writeThrough(t, follower, func() { c.wires.HangUp(follower.cfg.ID) })
}

// Writes also succeed exactly once if the node loses the leadership in the middle of its clients' writes.
func TestLostLeadershipRepeatsNoWrite(t *testing.T) {
	c := startTrio(t, nil)
	node := c.nodes[0]
	writeThrough(t, node, func() {
		leader := c.leader(t, c.nodes...)
		to := node.node.ID()
		if leader == node {
			to = ""
		}
		_ = leader.node.TransferLeader(within(t, time.Minute), to) // it may have lost the leadership
	})
}

// writeThrough runs clients that write through a node while the node is repeatedly disturbed.
func writeThrough(t *testing.T, node *Server, disturb func()) {
	client := apigatewayv1.NewApiGatewayClient(node.rpc.Conn())
	var (
		made atomic.Int64
		stop atomic.Bool
		all  sync.WaitGroup
	)
	for i := range 16 {
		all.Go(func() {
			for serial := 0; !stop.Load(); serial++ {
				if _, err := client.CreateRestApi(t.Context(), &apigatewayv1.CreateRestApiRequest{Name: new(fmt.Sprintf("%d-%d", i, serial))}); err != nil {
					t.Errorf("write %d of client %d: %v", serial, i, err)
					return
				}
				made.Add(1)
			}
		})
	}
	for range 20 {
		goal := made.Load() + 20
		poll.Until(t, "more writes", func() bool { return made.Load() >= goal })
		disturb()
	}
	stop.Store(true)
	all.Wait()
	seen := map[string]int{}
	var position *string
	for {
		page, err := client.GetRestApis(within(t, time.Minute), &apigatewayv1.GetRestApisRequest{Limit: new(int32(500)), Position: position})
		if err != nil {
			t.Fatal(err)
		}
		for _, api := range page.GetItem() {
			if seen[api.GetName()]++; seen[api.GetName()] > 1 {
				t.Errorf("%s was created twice", api.GetName())
			}
		}
		if position = page.Position; position == nil {
			break
		}
	}
	if int64(len(seen)) != made.Load() {
		t.Errorf("%d APIs after %d writes", len(seen), made.Load())
	}
}
