package liveness

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// quickFailure is how long an unavailable control plane may take to say so without opening a Breaker.
	quickFailure = 100 * time.Millisecond
	// maxIdleProbing is how long an open Breaker repeats its call although no caller has come.
	maxIdleProbing = 5 * time.Minute
)

var errOpen = status.Error(codes.Unavailable, "the control plane does not respond")

// Breaker is a circuit breaker for callers that have a copy of what they ask the control plane for. Once a call has
// waited in vain, further calls fail at once, until a repetition of that call in the background gets a timely response.
// The zero value is closed, and is safe for concurrent use.
type Breaker struct {
	isOpen atomic.Bool
	// wasUsed is set by each refused call.
	wasUsed atomic.Bool
}

// IsUnavailable reports whether an error means that the control plane has given no response.
func IsUnavailable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded)
}

// Ask makes a call with a timeout, unless the Breaker is open. The call may be repeated after Ask has returned.
func Ask[T any](ctx context.Context, b *Breaker, timeout time.Duration, call func(context.Context) (T, error)) (T, error) {
	if b.isOpen.Load() {
		b.wasUsed.Store(true)
		var none T
		return none, errOpen
	}
	attempt := func(ctx context.Context) (response T, hasStalled bool, err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		began := time.Now()
		response, err = call(ctx)
		return response, IsUnavailable(err) && time.Since(began) > min(quickFailure, timeout/2), err
	}
	response, hasStalled, err := attempt(ctx)
	if hasStalled && b.isOpen.CompareAndSwap(false, true) {
		go b.closeAfterRecovery(func() bool {
			_, hasStalled, _ := attempt(context.WithoutCancel(ctx))
			return hasStalled
		})
	}
	return response, err
}

// closeAfterRecovery needs no pause between its probes, because a probe that stalls takes time.
func (b *Breaker) closeAfterRecovery(stalls func() bool) {
	defer b.isOpen.Store(false)
	for usedAt := time.Now(); time.Since(usedAt) < maxIdleProbing && stalls(); {
		if b.wasUsed.Swap(false) {
			usedAt = time.Now()
		}
	}
}
