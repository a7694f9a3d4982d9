package edge

import (
	"context"
	"testing"
)

func TestOnlyQueuedAuthorizerCallsEndWithTheirClient(t *testing.T) {
	var calls authorizerCalls
	gone, leave := context.WithCancel(t.Context())
	leave()
	var ends []func()
	check := func(function string, wantEnded bool) {
		t.Helper()
		ctx, end := calls.begin(gone, function)
		ends = append(ends, end)
		if hasEnded := ctx.Err() != nil; hasEnded != wantEnded {
			t.Errorf("call %d of %s has ended with its client: %v", len(ends), function, hasEnded)
		}
	}
	for range usualProcesses {
		check("busy", false)
	}
	check("busy", true)
	check("quiet", false)
	for _, end := range ends {
		end()
	}
	if len(calls.inFlight) > 0 {
		t.Errorf("these calls are still counted: %v", calls.inFlight)
	}
}
