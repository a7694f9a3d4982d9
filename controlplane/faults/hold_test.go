package faults

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// oneRecord is a cluster that stores one outage.
type oneRecord struct {
	adminv1.AdminClient

	mu     sync.Mutex
	record *adminv1.DnsFault
	// hits holds the hits of each running process, by the time at which the record was stored.
	hits        map[int64]map[int64]int64
	renewals    int
	lacksLeader bool
}

func (c *oneRecord) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *oneRecord) SetDnsFault(
	_ context.Context, in *adminv1.SetDnsFaultRequest, _ ...grpc.CallOption,
) (*adminv1.SetDnsFaultResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if in.GetRenewedHolder() != "" {
		c.renewals++
		return nil, nil
	}
	c.record = &adminv1.DnsFault{Id: "a", Outage: in.GetOutage(), SetAtUnixNano: 1, Holders: []string{in.GetHolder()}}
	return &adminv1.SetDnsFaultResponse{Fault: proto.CloneOf(c.record)}, nil
}

func (c *oneRecord) ListDnsFaults(
	_ context.Context, in *adminv1.ListDnsFaultsRequest, _ ...grpc.CallOption,
) (*adminv1.ListDnsFaultsResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lacksLeader {
		return nil, status.Error(codes.Unavailable, "no leader")
	}
	withHits := func(f *adminv1.DnsFault) *adminv1.DnsFault {
		return proto.CloneOf(&adminv1.DnsFault{
			Id: f.GetId(), Outage: f.GetOutage(), SetAtUnixNano: f.GetSetAtUnixNano(), Holders: f.GetHolders(),
			HitsByProcess: c.hits[f.GetSetAtUnixNano()],
		})
	}
	return &adminv1.ListDnsFaultsResponse{Faults: []*adminv1.DnsFault{withHits(c.record)}, Ended: withHits(in.GetEnded())}, nil
}

func (c *oneRecord) ClearDnsFaults(
	context.Context, *adminv1.ClearDnsFaultsRequest, ...grpc.CallOption,
) (*adminv1.ClearDnsFaultsResponse, error) {
	c.change(func() { c.record = nil })
	return &adminv1.ClearDnsFaultsResponse{}, nil
}

func TestHoldingAddsUpItsHits(t *testing.T) {
	const own, other = "api all down", "api all slow 1s"
	for name, c := range map[string]struct {
		happens          func(*oneRecord)
		want             supervision.Held
		remains, isStuck bool
	}{
		"nothing":     {happens: func(*oneRecord) {}, want: supervision.Held{Hits: 5}},
		"further hit": {happens: func(c *oneRecord) { c.hits[1][10]++ }, want: supervision.Held{Hits: 6}},
		"a restart": {
			happens: func(c *oneRecord) { c.hits[1] = map[int64]int64{10: 2, 30: 1} },
			want:    supervision.Held{Hits: 6, HitsIncomplete: true},
		},
		"an identical fault of another holder": {
			happens: func(c *oneRecord) {
				c.record.SetAtUnixNano = 2
				c.hits[2] = map[int64]int64{10: 4}
			},
			want: supervision.Held{Hits: 9},
		},
		"a replacement": {
			happens: func(c *oneRecord) { c.record = &adminv1.DnsFault{Id: "a", Outage: other, SetAtUnixNano: 2} },
			want:    supervision.Held{Hits: 5, EndedBy: supervision.ReplacedBy(other)},
			remains: true,
		},
		"a reset": {happens: func(c *oneRecord) { c.record = nil }, want: supervision.Held{Hits: 5, EndedBy: supervision.Removed}},
		"an election": {
			happens: func(c *oneRecord) {
				c.lacksLeader = true
				time.AfterFunc(EndPatience/2, func() { c.change(func() { c.lacksLeader = false }) })
			},
			want: supervision.Held{Hits: 5},
		},
		"no leader": {
			happens: func(c *oneRecord) { c.lacksLeader = true },
			want:    supervision.Held{Hits: 5, HitsIncomplete: true},
			remains: true, isStuck: true,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &oneRecord{hits: map[int64]map[int64]int64{1: {10: 2, 20: 3}}}
			wanted, _ := fault.Parse(own)
			held, err := Hold(t.Context(), cluster, wanted)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(fault.Renew * 5 / 2)
			cluster.change(func() { c.happens(cluster) })
			got, err := held.End(t.Context())
			if got.Hits != c.want.Hits || got.HitsIncomplete != c.want.HitsIncomplete || got.EndedBy != c.want.EndedBy {
				t.Errorf("after %s, got %+v, want %+v", name, got, c.want)
			}
			if (err != nil) != c.isStuck || (cluster.record != nil) != c.remains || cluster.renewals != 2 {
				t.Errorf("after %s and %d renewals, got %v, and %v remains", name, cluster.renewals, err, cluster.record)
			}
		})
	}
}

func TestHoldingStopsRenewingAFaultThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &oneRecord{}
		wanted, _ := fault.Parse("api all down")
		held, err := Hold(t.Context(), cluster, wanted)
		if err != nil {
			t.Fatal(err)
		}
		cluster.change(func() { cluster.record = nil })
		<-held.Gone()
		time.Sleep(time.Minute)
		if got, err := held.End(t.Context()); got.EndedBy != supervision.Removed || err != nil || cluster.renewals != 1 {
			t.Errorf("got %+v and %v after %d renewals", got, err, cluster.renewals)
		}
	})
}

func TestCountOfReports(t *testing.T) {
	for _, c := range []struct {
		reports      []*adminv1.DnsFault
		hits         int64
		isIncomplete bool
	}{
		{[]*adminv1.DnsFault{{}, {Hits: new(int64(2)), HitsByProcess: map[int64]int64{1: 2}}}, 2, false},
		{[]*adminv1.DnsFault{{Hits: new(int64(2)), HitsByProcess: map[int64]int64{1: 2}}, {}}, 2, true},
		{[]*adminv1.DnsFault{{Hits: new(int64(3))}}, 3, false},
		{[]*adminv1.DnsFault{{HitsByProcess: map[int64]int64{1: 1}}, {Hits: new(int64(2)), HitsByProcess: map[int64]int64{1: 2}}}, 2, false},
		{[]*adminv1.DnsFault{{HitsIncomplete: true}}, 0, true},
	} {
		counted := count{byProcess: map[int64]int64{}}
		for _, report := range c.reports {
			counted.add(report)
		}
		if hits := counted.byProcess[0] + counted.byProcess[1]; hits != c.hits || counted.isIncomplete != c.isIncomplete {
			t.Errorf("%v: got %+v", c.reports, counted)
		}
	}
}
