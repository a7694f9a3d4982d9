package watchdog

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// Margin is the time that a command gets beyond its own limit, to fetch its result and to explain a failure.
	Margin = 3 * time.Second
	// grace is the time that a call gets even after the command's limit. A clean-up thus works on a healthy cluster.
	grace = 3 * time.Second
)

// commandLimit holds the time after which a command's calls are cut short, or nil.
type commandLimit = atomic.Pointer[time.Time]

type limitKey struct{}

// ForCommand returns a context for one command, which has no time limit until SetLimit is called. The limit is a value
// of the context, so it also applies to clean-up under context.WithoutCancel.
func ForCommand(ctx context.Context) context.Context {
	return context.WithValue(ctx, limitKey{}, new(commandLimit))
}

// SetLimit makes the command's pending calls fail once d and Margin have passed. It replaces the previous limit, so a
// command can limit each of its phases. A limit of 0 removes the limit. SetLimit has no effect without ForCommand.
func SetLimit(ctx context.Context, d time.Duration) {
	limit, ok := ctx.Value(limitKey{}).(*commandLimit)
	switch {
	case !ok:
	case d <= 0:
		limit.Store(nil)
	default:
		limit.Store(new(time.Now().Add(d).Add(Margin)))
	}
}

// ExtendLimit is like SetLimit, but never shortens the time that is left. A command without a limit gets none.
func ExtendLimit(ctx context.Context, d time.Duration) {
	if end := endOf(ctx); end != nil && time.Until(*end) < d+Margin {
		SetLimit(ctx, d)
	}
}

// Expired reports whether the command's limit and Margin have passed.
func Expired(ctx context.Context) bool {
	end := endOf(ctx)
	return end != nil && !time.Now().Before(*end)
}

func endOf(ctx context.Context) *time.Time {
	if limit, ok := ctx.Value(limitKey{}).(*commandLimit); ok {
		return limit.Load()
	}
	return nil
}
