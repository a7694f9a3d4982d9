package lab

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/supervision"
)

// lapsing is a supervisor whose only fault ends at a certain time.
type lapsing struct{ endsAt time.Time }

func (s lapsing) Call(_ context.Context, method, _ string, _, out any) error {
	isActive := time.Now().Before(s.endsAt)
	switch held, isRenewal := out.(*supervision.Held); {
	case isRenewal && !isActive:
		held.EndedBy = supervision.Removed
	case method == http.MethodGet && isActive:
		return json.Unmarshal([]byte(`{"faults": [{"id": "1"}]}`), out)
	case method == http.MethodDelete:
		return &processes.ControlError{Kind: processes.Usage}
	}
	return nil
}

func TestLeaseFollowsTheEndOfItsFault(t *testing.T) {
	const lasts, patience = 3 * time.Second, time.Minute
	for _, wait := range []func(supervisorLease, context.Context){supervisorLease.hold, supervisorLease.awaitRemoval} {
		for ends, want := range map[time.Duration]time.Duration{lasts: lasts, time.Hour: patience} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				client := &processes.Client{Client: supervision.Client{Caller: lapsing{began.Add(ends)}}}
				held := supervisorLease{client, supervision.Held{ID: "1"}}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if wait(held, ctx); time.Since(began) != want {
					t.Errorf("the wait ended after %v, want %v", time.Since(began), want)
				}
				if _, err := held.end(t.Context()); err == nil || !strings.Contains(err.Error(), "disappeared early") {
					t.Errorf("the end of an unknown fault: got %v", err)
				}
			})
		}
	}
}
