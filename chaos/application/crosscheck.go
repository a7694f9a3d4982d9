package application

import (
	"context"
	"fmt"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// A program that ignores its errors would survive everything. Each success of the client must therefore have a success at
// an API or a load balancer. The counts are compared while the client is paused, because requests in flight could hide a
// short outage.

// recordingDelay is how long an edge may take to record a request whose response the client already has.
const recordingDelay = 100 * time.Millisecond

// resetCounts makes the counts of the client and of the edges begin at the same request.
func (a *Application) resetCounts(ctx context.Context) error {
	if err := a.sending.Acquire(ctx, maxInFlight); err != nil {
		return err
	}
	defer a.sending.Release(maxInFlight)
	err := a.readServed(ctx)
	a.served.servedCounts = servedCounts{}
	a.countingSince = time.Now()
	return err
}

// findHiddenErrors describes the successes that the client has reported since resetCounts, and that no edge has seen. It
// returns an empty string if there are none.
func (a *Application) findHiddenErrors(ctx context.Context) (string, error) {
	if !a.healthy.passesEdges() {
		return "", nil
	}
	if err := a.sending.Acquire(ctx, maxInFlight); err != nil {
		return "", err
	}
	defer a.sending.Release(maxInFlight)
	reported := 0
	for _, r := range a.requests.since(a.countingSince) {
		if r.err == nil && r.sent.After(a.countingSince) {
			reported++
		}
	}
	sched.Sleep(ctx, recordingDelay)
	if err := a.readServed(ctx); err != nil {
		return "", err
	}
	switch {
	case a.served.incomplete:
		return "an edge did not report its requests", nil
	case a.served.successes < reported:
		const format = "the client reported %d successes, but only %d requests succeeded at an API or a load balancer; %s"
		return fmt.Sprintf(format, reported, a.served.successes, ignoredErrorsAdvice), nil
	}
	return "", nil
}
