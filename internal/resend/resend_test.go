package resend_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/posternhq/postern/internal/resend"
	"github.com/posternhq/postern/test/crashing"
)

func TestTransport(t *testing.T) {
	transport := resend.NewTransport(&http.Transport{MaxIdleConnsPerHost: 100})
	defer transport.CloseIdleConnections()
	backend := crashing.NewBackend(t)
	backend.Check(t, transport, backend.URL)
}

func TestIdempotentRequestIsRepeatedWithItsBody(t *testing.T) {
	var runs atomic.Int32
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if runs.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Received", string(body))
	}))
	defer backend.Close()
	transport := resend.NewTransport(&http.Transport{MaxConnsPerHost: 1})
	defer transport.CloseIdleConnections()
	for _, body := range []string{"", "order"} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, backend.URL, strings.NewReader(body))
		r.Header.Set("Idempotency-Key", "1")
		response, err := transport.RoundTrip(r)
		if err != nil || response.Header.Get("Received") != body {
			t.Fatalf("got %v, %v; want the backend to receive %q", response, err, body)
		}
		response.Body.Close()
	}
}
