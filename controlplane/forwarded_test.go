package controlplane

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/channel"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	forwardingv1 "github.com/posternhq/postern/proto/postern/forwarding/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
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
	disturbances := 20
	if testing.Short() {
		disturbances = 5
	}
	for range disturbances {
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

// A write has the same audit event whether a follower forwards it as a unary call or on its stream. A client can
// neither forge that event nor open such a stream.
func TestStreamedWriteKeepsItsCaller(t *testing.T) {
	c := startTrio(t, nil)
	follower := c.others(c.leader(t, c.nodes...))[0]
	conn := prepared(channel.ToCluster(follower.cfg.API.Addr().String(), insecure.NewCredentials()))
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(t.Context(),
		envelope.Account, "111122223333", envelope.RequestID, "request", envelope.Principal, "forged")
	poll.Until(t, "a write on the stream", func() bool {
		if follower.node.IsLeader() {
			// An election has intervened. If the transfer fails, the next round repeats it.
			_ = follower.node.TransferLeader(ctx, "")
		}
		request := &apigatewayv1.CreateRestApiRequest{Name: new("api")}
		prepared(apigatewayv1.NewApiGatewayClient(conn).CreateRestApi(ctx, request))
		return streamedWrites(follower) > 0
	})
	var events []*statev1.AuditEvent
	for r := range prepared(follower.node.ReadView(ctx)).All(statev1.Type_TYPE_AUDIT_EVENT) {
		if event := proto.CloneOf(r.GetAuditEvent()); event.GetRequestId() == "request" {
			event.TimeUnixNano = 0
			event.Changes = nil
			events = append(events, event)
		}
	}
	differs := func(e *statev1.AuditEvent) bool { return !proto.Equal(e, events[0]) }
	if len(events) < 2 || slices.ContainsFunc(events, differs) {
		t.Fatalf("got the events %v, want at least two that are equal", events)
	}
	if e := events[0]; e.GetAccount() != "111122223333" || e.GetSource() == "" || e.GetPrincipal() == "forged" {
		t.Errorf("the event does not describe the client: %v", e)
	}
	_, err := prepared(forwardingv1.NewForwardingClient(conn).Write(ctx)).Recv()
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("a client's stream: got %v, want PermissionDenied", err)
	}
}

func streamedWrites(node *Server) float64 {
	for _, family := range prepared(node.cfg.Registerer.(prometheus.Gatherer).Gather()) {
		for _, metric := range family.GetMetric() {
			if family.GetName() == "postern_rpc_forwarded_total" && metric.GetLabel()[0].GetValue() == "stream" {
				return metric.GetCounter().GetValue()
			}
		}
	}
	return 0
}
