package edge

import (
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/compile"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestTrafficIsCountedByAccountRegionAndInterval(t *testing.T) {
	var counts trafficCounter
	start := time.Unix(1_800_000_000, 0)
	ours := &compile.API{Account: "1", Region: "west"}
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for range 1000 {
				counts.count(ours, start, trafficServed)
			}
		})
	}
	clients.Wait()
	counts.count(ours, start.Add(9*time.Second), trafficFailed)
	counts.count(&compile.API{Account: "1", Region: "east"}, start, trafficDenied)
	counts.count(&compile.API{Account: "2", Region: "west"}, start, trafficDenied)
	counts.count(nil, start, trafficDenied)

	check := func(query *edgev1.TrafficQuery, now time.Time, want ...*edgev1.TrafficInterval) {
		t.Helper()
		if got := counts.report(query, now); !proto.Equal(got, &edgev1.Traffic{Intervals: want}) {
			t.Errorf("query {%v}: got %v, want %v", query, got, want)
		}
	}
	at := start.Unix()
	check(nil, start, &edgev1.TrafficInterval{StartUnix: at, Requests: 4004, Denied: 3, Failed: 1})
	check(&edgev1.TrafficQuery{Account: "1", Region: "west"}, start, &edgev1.TrafficInterval{StartUnix: at, Requests: 4001, Failed: 1})
	check(&edgev1.TrafficQuery{Account: "2"}, start, &edgev1.TrafficInterval{StartUnix: at, Requests: 1, Denied: 1})
	check(&edgev1.TrafficQuery{Account: "3"}, start)

	// After a full turn of the ring, the same counters serve a new interval.
	later := start.Add(trafficIntervals * trafficSeconds * time.Second)
	check(nil, later)
	counts.count(ours, later, trafficServed)
	check(nil, later, &edgev1.TrafficInterval{StartUnix: later.Unix(), Requests: 1})

	if n := testing.AllocsPerRun(100, func() { counts.count(ours, later, trafficServed) }); n != 0 {
		t.Errorf("counting a request takes %v allocations", n)
	}
}

func TestTrafficTellsDenialsFromFailures(t *testing.T) {
	for _, tt := range []struct {
		name           string
		change         func(*edgev1.Stage)
		denied, failed uint64
	}{
		{"served", func(*edgev1.Stage) {}, 0, 0},
		{"no such method", func(s *edgev1.Stage) { s.Routes = s.Routes[:1] }, 1, 0},
		{"the backend's 403", func(s *edgev1.Stage) { s.Routes[1].Method = mock(403) }, 0, 0},
		{"the backend's 503", func(s *edgev1.Stage) { s.Routes[1].Method = mock(503) }, 0, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, serving := withCanary(100)
			tt.change(serving)
			e := w.edge(t)
			getPets(e)
			got := e.TrafficCounts(&edgev1.TrafficQuery{Account: e.Table().API(privateAPI).Account}).GetIntervals()
			if len(got) != 1 || got[0].Requests != 1 || got[0].Denied != tt.denied || got[0].Failed != tt.failed {
				t.Errorf("got %v, want 1 request, %d denied and %d failed", got, tt.denied, tt.failed)
			}
		})
	}
}
