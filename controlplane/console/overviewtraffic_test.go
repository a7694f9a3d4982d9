package console

import (
	"slices"
	"testing"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestTrafficChart(t *testing.T) {
	const now = 1_800_000_000
	c := newTrafficChart([]*edgev1.TrafficInterval{
		{StartUnix: now - 600, Requests: 9999},
		{StartUnix: now - 590, Requests: 1000, Denied: 250, Failed: 1},
		{StartUnix: now - 60, Requests: 100, Denied: 30},
		{StartUnix: now, Requests: 20},
		{StartUnix: now + 3600, Requests: 9999},
	}, time.Unix(now, 0))
	if c.Requests != 1120 || c.Denied != 280 || c.Failed != 1 {
		t.Errorf("got %d requests, %d denied and %d failed, want 1120, 280 and 1", c.Requests, c.Denied, c.Failed)
	}
	got := []string{c.RequestRate, c.DeniedRate, c.FailedRate, c.Top, c.Middle, c.Share(c.Denied), c.Share(c.Failed)}
	if want := []string{"2", "0.5", "0", "100", "50", "25%", "under 1%"}; !slices.Equal(got, want) {
		t.Errorf("got the numbers %q, want %q", got, want)
	}
	if len(c.Bars) != 3 || c.Bars[0].X != 0 || c.Bars[2].X != 590 {
		t.Fatalf("got the bars %v, want three from the left edge to the right edge", c.Bars)
	}
	want := []trafficSegment{{"failed", 98.5, 1.5}, {"refused", 73.5, 25}, {"served", 0, 73.5}}
	if !slices.Equal(c.Bars[0].Segments, want) {
		t.Errorf("got the segments %v, want %v", c.Bars[0].Segments, want)
	}
}
