package awshttp

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
)

func TestRetryWarnsOfEarlierAttempts(t *testing.T) {
	unavailable := apierr.New(apierr.KindUnavailable, "", "no leader")
	for _, test := range []struct {
		method, attempt string
		err             *apierr.Error
		warns           bool
	}{
		{http.MethodPost, "ttl=20260101T000000Z; attempt=3; max=3", unavailable, true},
		{http.MethodDelete, "attempt=10", unavailable, true},
		{http.MethodPost, "attempt=1; max=3", unavailable, false},
		{http.MethodPost, "", unavailable, false},
		{http.MethodGet, "attempt=2", unavailable, false},
		{http.MethodPost, "attempt=2", apierr.NotFound("no such API"), false},
	} {
		r := httptest.NewRequestWithContext(t.Context(), test.method, "/", nil)
		r.Header.Set("Amz-Sdk-Request", test.attempt)
		if got := errorMessage(r, test.err); (got != test.err.Message) != test.warns {
			t.Errorf("%+v: the message is %q", test, got)
		}
	}
}
