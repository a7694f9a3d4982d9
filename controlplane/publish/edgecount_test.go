package publish

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/liveness"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The leader reuses its count of a large fleet, but never for longer than maxEdgeCountTTL or after an election.
func TestEdgesAreRecounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fleet = 2000
		b := newBoard(t)
		for i := range fleet {
			b.put(&statev1.Place{Id: fmt.Sprint("e", i), Kind: "edge", Instance: "i"})
		}
		want := func(when string, n uint32) {
			t.Helper()
			if got := b.countActiveEdges(); got != n {
				t.Errorf("%s: %d edges, want %d", when, got, n)
			}
		}
		want("at first", fleet)
		b.remove("e0")
		want("right after a removal", fleet)
		time.Sleep(maxEdgeCountTTL)
		want("after the count has expired", fleet-1)
		b.remove("e1")
		b.SetLeading(false)
		want("on a follower", 0)
		b.SetLeading(true)
		want("after an election", fleet-2)
		time.Sleep(edgeCountSilenceLimit)
		b.acks("e2", 1)
		want("after all edges but one were silent", 1)
	})
}

// The edges of a large fleet send fewer heartbeats, so they may be silent for longer.
func TestSilenceLimitGrowsWithTheFleet(t *testing.T) {
	for fleet, limit := range map[int]time.Duration{1000: 3 * time.Second, 2000: 4 * time.Second, 4000: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := newBoard(t)
			for i := range fleet {
				b.put(edgePlace(fmt.Sprint("e", i), 0))
			}
			b.countActiveEdges()
			time.Sleep(liveness.Timing{}.Duration(liveness.PatientRead))
			b.acks("e0", 1)
			time.Sleep(limit)
			if active, _ := b.Presence(edgePlace("e0", 0)); !active {
				t.Errorf("one of %d edges is absent after %s", fleet, limit)
			}
			time.Sleep(time.Millisecond)
			if active, _ := b.Presence(edgePlace("e0", 0)); active {
				t.Errorf("one of %d edges is present after more than %s", fleet, limit)
			}
		})
	}
}
