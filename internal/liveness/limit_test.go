package liveness

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

func TestLimitFollowsItsSource(t *testing.T) {
	for _, c := range []struct{ before, after, want time.Duration }{
		{0, 0, 3 * time.Second},
		{time.Second, 0, 3 * time.Second},
		{0, time.Second, 9 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			source := Source(func() Timing {
				if time.Since(began) < 2*time.Second {
					return Timing{RoundTrip: c.before}
				}
				return Timing{RoundTrip: c.after}
			})
			ctx, cancel := source.WithLimit(t.Context(), sched.Goroutines{}, Contact)
			defer cancel()
			<-ctx.Done()
			if got := time.Since(began); got != c.want {
				t.Errorf("with round trips of %v and then %v, the wait took %v, want %v", c.before, c.after, got, c.want)
			}
		})
	}
}

func TestShortHeartbeatShortensOnlyElections(t *testing.T) {
	short := Timing{HeartbeatTimeout: 100 * time.Millisecond}
	if short.Duration(Read) != Source(nil).Duration(Read) || short.Duration(Contact) != 300*time.Millisecond {
		t.Errorf("a read may take %v, and the contact %v", short.Duration(Read), short.Duration(Contact))
	}
}

func TestContactDependsOnTheLeaderAndTheNearestMajority(t *testing.T) {
	peers := []Peer{{RoundTrip: 1}, {RoundTrip: 9, IsVoter: true}, {RoundTrip: 2, IsVoter: true}, {5, true, true}}
	for votesNeeded, want := range []time.Duration{5, 5, 5, 9, 5} {
		if got := ContactRoundTrip(peers, votesNeeded); got != want {
			t.Errorf("for %d votes, got %v, want %v", votesNeeded, got, want)
		}
	}
}
