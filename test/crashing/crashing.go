// Package crashing checks how often a proxy sends a request to a handler that does its work and then panics.
package crashing

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// idleConnections is how many connections the proxy has to the backend before each check.
const idleConnections = 5

// Backend is a server whose handler for /crash closes the connection without a response.
type Backend struct {
	*httptest.Server
	runs     atomic.Int32
	together atomic.Pointer[sync.WaitGroup]
}

// NewBackend starts a Backend that runs until the test ends.
func NewBackend(t *testing.T) *Backend {
	b := &Backend{}
	b.Server = httptest.NewServer(b)
	t.Cleanup(b.Close)
	return b
}

func (b *Backend) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	switch r.URL.Path {
	case "/together":
		together := b.together.Load()
		together.Done()
		together.Wait()
	case "/crash":
		b.runs.Add(1)
		panic(http.ErrAbortHandler)
	}
}

// Check sends requests of each kind through a client to a URL that leads to the backend.
func (b *Backend) Check(t *testing.T, client http.RoundTripper, url string) {
	t.Helper()
	b.check(t, client, url, map[string]int32{"POST": 1, "PATCH": 1, "GET": 2, "PUT": 2, "DELETE": 2})
}

// CheckOnce is like Check, for a proxy that must repeat no request.
func (b *Backend) CheckOnce(t *testing.T, client http.RoundTripper, url string) {
	t.Helper()
	b.check(t, client, url, map[string]int32{"POST": 1, "PATCH": 1, "GET": 1, "HEAD": 1, "PUT": 1, "DELETE": 1})
}

func (b *Backend) check(t *testing.T, client http.RoundTripper, url string, maxRunsByMethod map[string]int32) {
	t.Helper()
	for method, maxRuns := range maxRunsByMethod {
		for _, header := range []string{"X-Other", "Idempotency-Key", "X-Idempotency-Key"} {
			for _, size := range []int{0, 40_000} {
				b.openConnections(t, client, url)
				r, _ := http.NewRequestWithContext(t.Context(), method, url+"/crash", strings.NewReader(strings.Repeat("x", size)))
				r.Header.Set(header, "1")
				send(client, r)
				runs := b.runs.Swap(0)
				if runs < 1 || runs > maxRuns {
					t.Errorf("a %s of %d bytes with %s ran %d times, want 1 to %d", method, size, header, runs, maxRuns)
				}
			}
		}
	}
}

func (b *Backend) openConnections(t *testing.T, client http.RoundTripper, url string) {
	var together, clients sync.WaitGroup
	together.Add(idleConnections)
	b.together.Store(&together)
	for range idleConnections {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", url+"/together", nil)
		clients.Go(func() { send(client, r) })
	}
	clients.Wait()
	// An edge reuses a connection for a POST only after 10 ms.
	time.Sleep(15 * time.Millisecond)
}

func send(client http.RoundTripper, r *http.Request) {
	if response, err := client.RoundTrip(r); err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
}
