package liveness

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestBreakerOpensOnlyAfterAWaitInVain(t *testing.T) {
	for _, c := range []struct {
		took  time.Duration
		err   error
		opens bool
	}{
		{time.Second, context.DeadlineExceeded, true},
		{time.Second, status.Error(codes.DeadlineExceeded, ""), true},
		{time.Second, status.Error(codes.Unavailable, ""), true},
		{time.Millisecond, status.Error(codes.Unavailable, ""), false},
		{time.Second, status.Error(codes.NotFound, ""), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b Breaker
			var hasRecovered atomic.Bool
			isOpenAfter := func(pause time.Duration) bool {
				time.Sleep(pause)
				_, err := Ask(t.Context(), &b, time.Second, func(context.Context) (int, error) {
					if hasRecovered.Load() {
						return 0, nil
					}
					time.Sleep(c.took)
					return 0, c.err
				})
				return errors.Is(err, errOpen)
			}
			// Callers keep the breaker open, whereas it gives up without them.
			for i, pause := range []time.Duration{0, 0, 4 * time.Minute, 4 * time.Minute, time.Hour, 0} {
				if want := c.opens && i > 0 && pause < maxIdleProbing; isOpenAfter(pause) != want {
					t.Errorf("%+v: at call %d, want open = %t", c, i, want)
				}
			}
			hasRecovered.Store(true)
			if isOpenAfter(2 * time.Second) {
				t.Errorf("%+v: the breaker stays open after a recovery", c)
			}
		})
	}
}
