package publish

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// A lease that was renewed just before the retirement still holds up waits.
func TestRetiredPlaceBlocksUntilItsLeaseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := edgePlace("e1", time.Minute)
		b := newBoard(t, old)
		time.Sleep(time.Hour)
		b.acks("e1", 1)
		b.put(state.RetiredPlace(old))
		b.remove("e1")
		wait := b.start(0)
		time.Sleep(time.Minute)
		waits(t, wait)
		if got := b.Expired(b.store.View()); len(got) != 0 {
			t.Errorf("expired within the lease: %v, want none", got)
		}
		time.Sleep(clockDriftMargin(time.Minute))
		ends(t, wait, true)
	})
}

func TestExpiryStartsAgainAfterAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ephemeral := edgePlace("e1", time.Minute)
		ephemeral.Ephemeral = true
		b := newBoard(t, ephemeral, edgePlace("permanent", time.Minute))
		check := func(when string, want int) {
			t.Helper()
			if got := b.Expired(b.store.View()); len(got) != want {
				t.Errorf("expired %s: %v, want %d", when, got, want)
			}
		}
		time.Sleep(time.Hour)
		check("before the first report", 0)
		time.Sleep(2 * time.Minute)
		check("after the bound", 1)
		b.SetLeading(false)
		check("on a follower", 0)
		b.SetLeading(true)
		check("after an election", 0)
		time.Sleep(2 * time.Minute)
		check("after the bound under the new leader", 1)
	})
}

func TestPresence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := edgePlace("e1", 0)
		b := newBoard(t, p)
		check := func(when string, wantActive, wantStopped bool) {
			t.Helper()
			if active, stopped := b.Presence(p); active != wantActive || stopped != wantStopped {
				t.Errorf("%s: active %v and stopped %v, want %v and %v", when, active, stopped, wantActive, wantStopped)
			}
		}
		check("after an election", true, false)
		time.Sleep(time.Minute)
		check("silent", false, false)
		b.report("n1", &clusterv1.PlaceReport{Place: "e1", Instance: "i", Stopped: true})
		check("stopped", false, true)
		b.acks("e1", 1)
		check("restarted", true, false)
	})
}
