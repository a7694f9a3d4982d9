package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitLimit(t *testing.T) {
	const firstLookPatience = 2 * time.Second
	const short = 50 * time.Millisecond
	for _, c := range []struct {
		name                     string
		timeout, firstLook, want time.Duration
	}{
		{"a quick leader", short, time.Millisecond, short},
		{"a slow leader", short, time.Second, time.Second},
		{"a leader without a majority", short, time.Hour, firstLookPatience},
		{"a long timeout", time.Minute, time.Hour, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, limit := newWaitLimit(t.Context(), c.timeout, firstLookPatience)
			defer limit.release()
			defer time.AfterFunc(c.firstLook, limit.enforce).Stop()
			<-ctx.Done()
			if got := time.Since(began); got != c.want || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				t.Errorf("%s: the wait ends after %v with %v, want a deadline after %v", c.name, got, context.Cause(ctx), c.want)
			}
		})
	}
}
