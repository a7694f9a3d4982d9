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
