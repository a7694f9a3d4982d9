package traffic

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// serve starts one server for each handler, and returns a client that knows the servers as the edges a, b
// and so on.
func serve(t *testing.T, handlers ...http.HandlerFunc) *Client {
	t.Helper()
	config := Config{
		Request: Request{Method: "GET", Host: "example.com", Path: "/test"},
		Dial:    new(net.Dialer).DialContext,
		Roots:   x509.NewCertPool(),
		Timeout: time.Minute,
	}
	for i, handler := range handlers {
		id := string(rune('a' + i))
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("x-postern-edge", id)
			handler(w, r)
		}))
		t.Cleanup(server.Close)
		config.Roots.AddCert(server.Certificate())
		config.Edges = append(config.Edges, id)
		config.Addresses = append(config.Addresses, server.Listener.Addr().String())
	}
	c := New(config)
	t.Cleanup(c.Close)
	return c
}

func TestSendReachesTheChosenEdge(t *testing.T) {
	c := serve(t,
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) },
		func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("x-amzn-ErrorType", "AccessDeniedException")
			w.WriteHeader(http.StatusForbidden)
		})
	if c.Connect(t.Context()); len(c.Missing()) > 0 {
		t.Fatalf("these edges were not found: %v", c.Missing())
	}
	// A backend's own 403 is a request that the edge allowed.
	for range 5 {
		for edge, want := range map[string]string{"a": history.Allowed, "b": history.Denied} {
			if l := c.Send(t.Context(), edge); l.Target != edge || l.Value != want || l.Status != http.StatusForbidden {
				t.Errorf("a request for %s gave %+v, want %s", edge, l, want)
			}
		}
	}
}

// TestStallCountsForQueuedRequests stalls the only connection for the whole run. A closed-loop generator would
// report one slow request. Here, half of the requests must have waited for about half of the stall.
func TestStallCountsForQueuedRequests(t *testing.T) {
	const stall = 400 * time.Millisecond
	var first sync.Once
	c := serve(t, func(http.ResponseWriter, *http.Request) { first.Do(func() { time.Sleep(stall) }) })
	totals := Bench{Rate: 100, For: stall, Connections: 1, Record: history.New(nil, time.Now, nil)}.Run(t.Context(), c)
	if totals.Responses != 40 || totals.Unsent != 0 || totals.Results[Result{history.Allowed, http.StatusOK}] != 40 {
		t.Errorf("want 40 responses, got %+v", totals)
	}
	if median := totals.Latency.Quantile(0.5); median < stall*45/100 {
		t.Errorf("the median latency is %v, although the server stalled for %v", median, stall)
	}
}
