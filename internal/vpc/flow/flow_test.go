package flow

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// node is a cluster in which one outage silences all flows or none.
type node struct {
	adminv1.AdminClient
	record  Record
	updates chan *adminv1.WatchOutagesResponse

	mu      sync.Mutex
	fault   string
	err     error
	reports int
}

func start(t *testing.T) (*node, *Reporter, func()) {
	n := &node{updates: make(chan *adminv1.WatchOutagesResponse)}
	r := NewReporter(n)
	stop := r.Start(t.Context())
	t.Cleanup(stop)
	return n, r, stop
}

func (n *node) ReportFlows(_ context.Context, req *adminv1.ReportFlowsRequest, _ ...grpc.CallOption) (*adminv1.ReportFlowsResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reports++
	if n.err == nil {
		n.record.Add(req, time.Now())
	}
	return nil, n.err
}

func (n *node) CheckFlows(_ context.Context, req *adminv1.CheckFlowsRequest, _ ...grpc.CallOption) (*adminv1.CheckFlowsResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	response := &adminv1.CheckFlowsResponse{}
	for range req.GetFlows() {
		response.Faults = append(response.Faults, n.fault)
	}
	return response, n.err
}

type stream struct {
	grpc.ClientStream
	recv func() (*adminv1.WatchOutagesResponse, error)
}

func (s stream) Recv() (*adminv1.WatchOutagesResponse, error) { return s.recv() }

func (n *node) WatchOutages(
	ctx context.Context, _ *adminv1.WatchOutagesRequest, _ ...grpc.CallOption,
) (grpc.ServerStreamingClient[adminv1.WatchOutagesResponse], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return stream{recv: func() (*adminv1.WatchOutagesResponse, error) {
		select {
		case update := <-n.updates:
			return update, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}, n.err
}

func (n *node) setFault(fault string) {
	n.mu.Lock()
	n.fault = fault
	n.mu.Unlock()
	n.updates <- &adminv1.WatchOutagesResponse{InForce: fault != "", Changed: true}
	synctest.Wait()
}

// setError sets the result of all calls, and returns the number of reports so far.
func (n *node) setError(err error) (reports int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = err
	return n.reports
}

// only returns the node's one flow.
func (n *node) only(t *testing.T, within time.Duration) *adminv1.Flow {
	t.Helper()
	flows := n.record.List(within, time.Now()).GetFlows()
	if len(flows) != 1 {
		t.Fatalf("got the flows %v, want one", flows)
	}
	return flows[0]
}

var database = Key{
	Kind:   Connection,
	Client: Client{Name: "vpc-1", VPC: "vpc-1", SecurityGroups: List([]string{"sg-1", "sg-2"}), Address: netip.MustParseAddr("10.1.1.5")},
	Name:   "db.internal",
	To:     netip.MustParseAddrPort("10.1.2.5:5432"),
}

func TestIdlePoolStaysInTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r, _ := start(t)
		first, second := r.Open(t.Context(), database, false), r.Open(t.Context(), database, false)
		time.Sleep(time.Minute)
		if f := n.only(t, 0); KeyOf(f) != database || f.GetOpen() != 2 || f.GetCount() != 2 || f.GetUsedMsAgo() != 60_000 {
			t.Errorf("got %v, want two connections that have been idle for a minute", f)
		}
		first.Close()
		second.Close()
		time.Sleep(time.Second)
		if flows := n.record.List(time.Minute, time.Now()).GetFlows(); len(flows) > 0 {
			t.Errorf("got %v after the pool has closed, want nothing", flows)
		}
		before := n.setError(nil)
		time.Sleep(time.Hour)
		if more := n.setError(nil) - before; more > 0 {
			t.Errorf("a process without flows has sent %d reports", more)
		}
	})
}

func TestLastReportIsSentAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r, stop := start(t)
		r.Open(t.Context(), database, false)
		stop()
		if f := n.only(t, 0); f.GetOpen() != 0 || f.GetCount() != 1 {
			t.Errorf("got %v, want one closed connection", f)
		}
	})
}

func TestReportIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r, _ := start(t)
		n.setError(status.Error(codes.Unavailable, "the node is down"))
		lookup := Key{Kind: Lookup, Name: "db.internal"}
		r.Use(lookup)
		r.Fail(lookup)
		time.Sleep(10 * time.Second)
		n.setError(nil)
		time.Sleep(2 * time.Second)
		if f := n.only(t, time.Minute); f.GetCount() != 1 || f.GetFailedMsAgo() != 12_000 {
			t.Errorf("got %v, want one lookup that failed 12 seconds ago", f)
		}
	})
}

func TestOutageSilencesGuardedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r, _ := start(t)
		near, far := net.Pipe()
		conn := r.Open(t.Context(), database, true).Relayed(near)
		defer conn.Close()
		n.setFault("zone a down")
		go conn.Write([]byte("x"))
		far.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.ReadFull(far, make([]byte, 1)); err == nil {
			t.Error("a byte has passed during the outage")
		}
		other := database
		other.Name = "new.internal"
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if r.Open(ctx, other, true).Await(ctx) == nil {
			t.Error("a new connection has passed during the outage")
		}
		n.setFault("")
		far.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := io.ReadFull(far, make([]byte, 1)); err != nil {
			t.Errorf("the byte has not arrived after the outage: %v", err)
		}
	})
}

func TestRecordIsBounded(t *testing.T) {
	var r Record
	now := time.Now()
	pool := database.toProto()
	pool.Open = 1
	r.Add(&adminv1.ReportFlowsRequest{Flows: []*adminv1.Flow{pool}}, now)
	for i := range 2 * maxFlows {
		now = now.Add(time.Millisecond)
		r.Use(Key{Kind: AWSCall, Name: fmt.Sprint(i)}, now)
	}
	if all := r.List(time.Hour, now); len(all.GetFlows()) > maxFlows || !all.GetIncomplete() || r.flows[database] == nil {
		t.Errorf("got %d flows and incomplete = %t, want at most %d with the open one, and true",
			len(all.GetFlows()), all.GetIncomplete(), maxFlows)
	}
	if r.List(time.Second, now).GetIncomplete() {
		t.Error("the last second is incomplete, although only older flows were evicted")
	}
	if flows := r.List(0, now.Add(lease)).GetFlows(); len(flows) > 0 {
		t.Errorf("got %v after the reporter has vanished, want nothing", flows)
	}
}
