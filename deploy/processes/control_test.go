package processes

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/fault"
)

func TestRefusalStatesMissingLeader(t *testing.T) {
	faults := NewFaults(FaultsConfig{
		Members: func(context.Context, fault.Targets) []fault.Member {
			return []fault.Member{{Name: "n1", Role: fault.Node}}
		},
	})
	for target, want := range map[string]bool{"leader": true, "n7": false} {
		recorder := httptest.NewRecorder()
		body := strings.NewReader(`{"fault": "disk ` + target + ` slow 1s"}`)
		faults.ServeHTTP(recorder, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/faults", body))
		response := recorder.Result()
		refusal, ok := errors.AsType[*ControlError](refusalOf(response))
		_ = response.Body.Close()
		if !ok || refusal.NoLeader != want {
			t.Errorf("a fault of %s got the refusal %#v, want NoLeader to be %v", target, refusal, want)
		}
	}
}
