package admin

import (
	"context"
	"time"
)

// waitLimit ends a wait at the caller's timeout, but not before the leader has looked at the places once. A short
// timeout would otherwise interrupt the confirmation of the leadership, and a healthy cluster would seem to have no leader.
type waitLimit struct {
	// enforce reports that the wait has a result to return, so that the caller's own timeout applies.
	enforce func()
	release func()
}

// newWaitLimit returns a context whose cause is context.DeadlineExceeded when the time is up. A timeout of 0 means none.
// The leader may take firstLookPatience to confirm its leadership, even if the timeout is shorter.
func newWaitLimit(ctx context.Context, timeout, firstLookPatience time.Duration) (context.Context, waitLimit) {
	if timeout <= 0 {
		return ctx, waitLimit{enforce: func() {}, release: func() {}}
	}
	deadline := time.Now().Add(timeout)
	ctx, cancelLate := context.WithTimeout(ctx, max(timeout, firstLookPatience))
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Hour, func() { cancel(context.DeadlineExceeded) })
	timer.Stop()
	return ctx, waitLimit{
		enforce: func() { timer.Reset(time.Until(deadline)) },
		release: func() {
			timer.Stop()
			cancelLate()
		},
	}
}
