package vpcclient

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

func TestAskServers(t *testing.T) {
	const refuses, slow, hung = -1, 3 * time.Second, time.Hour
	for _, test := range []struct {
		delays []time.Duration
		want   time.Duration
	}{
		{[]time.Duration{slow, slow, slow}, slow},
		{[]time.Duration{hung, 0}, resolverTurn},
		{[]time.Duration{refuses, 0}, 0},
		{[]time.Duration{slow, refuses}, slow},
		{[]time.Duration{refuses, refuses}, ResolverRetryTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			ask := func(ctx context.Context, delay time.Duration) (bool, error) {
				if delay == refuses {
					return false, syscall.ECONNREFUSED
				}
				return sched.Sleep(ctx, delay), ctx.Err()
			}
			began := time.Now()
			answered, err := AskServers(t.Context(), sched.Goroutines{}, ResolverRetryTimeout, test.delays, ask)
			if took := time.Since(began); took != test.want || answered == (test.want == ResolverRetryTimeout) {
				t.Errorf("%v: got %v and %v after %v, want a result after %v", test.delays, answered, err, took, test.want)
			}
		})
	}
}

// A lookup outlasts an outage by at most half of its length, and sends few queries meanwhile.
func TestAskServersBacksOff(t *testing.T) {
	for outage := time.Millisecond; outage <= LookupRetryTimeout; outage += 37 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			began, queries := time.Now(), 0
			ask := func(context.Context, int) (bool, error) {
				queries++
				if time.Since(began) < outage {
					return false, syscall.ECONNREFUSED
				}
				return true, nil
			}
			_, err := AskServers(t.Context(), sched.Goroutines{}, LookupRetryTimeout, []int{1}, ask)
			if late := time.Since(began) - outage; err != nil || queries > 20 || late > max(outage/2, minResolverPause) {
				t.Errorf("an outage of %v: got the error %v after %d queries, %v after its end", outage, err, queries, late)
			}
		})
	}
}
