package cli

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Signals are caught for the duration oneRequest after the first signal, and no longer.
func TestSignalsAreCaughtForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, request := context.WithCancel(t.Context())
		var stopped atomic.Bool
		afterRequest(ctx, func() { stopped.Store(true) })
		request()
		time.Sleep(oneRequest - time.Nanosecond)
		synctest.Wait()
		if stopped.Load() {
			t.Error("signals are no longer caught while others of the same request can follow")
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if !stopped.Load() {
			t.Error("another request can't end the process")
		}
	})
}
