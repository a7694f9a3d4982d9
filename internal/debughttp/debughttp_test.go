package debughttp

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestEndpoints(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	counter := prometheus.NewCounter(prometheus.CounterOpts{Name: "postern_test_total", Help: "x"})
	registry.MustRegister(counter)
	counter.Inc()
	var ready atomic.Bool
	s := New(Config{Listener: ln, Gatherer: registry, Ready: func() error {
		if !ready.Load() {
			return errors.New("no snapshot yet")
		}
		return nil
	}})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()

	get := func(path string) (int, string) {
		t.Helper()
		resp, err := http.Get("http://" + ln.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(body)
	}
	if code, _ := get("/livez"); code != 200 {
		t.Errorf("/livez = %d", code)
	}
	if code, body := get("/readyz"); code != 503 || !strings.Contains(body, "no snapshot yet") {
		t.Errorf("/readyz before = %d %q", code, body)
	}
	ready.Store(true)
	if code, _ := get("/readyz"); code != 200 {
		t.Errorf("/readyz after = %d", code)
	}
	if _, body := get("/metrics"); !strings.Contains(body, "postern_test_total 1") {
		t.Errorf("/metrics lacks the counter:\n%s", body)
	}
	if code, _ := get("/debug/pprof/cmdline"); code != 200 {
		t.Errorf("/debug/pprof/cmdline = %d", code)
	}
	http.DefaultClient.CloseIdleConnections()
	cancel()
	if err := <-done; err != nil {
		t.Errorf("Run = %v", err)
	}
}

// Orchestrators and Prometheus call from other machines, and must not have access to profiles.
func TestFromElsewhere(t *testing.T) {
	s := New(Config{Gatherer: prometheus.NewRegistry(), Ready: func() error { return nil }})
	get := func(path, from string, header http.Header) int {
		r := httptest.NewRequest("GET", "http://localhost"+path, nil)
		r.RemoteAddr = from
		for name, values := range header {
			r.Header[name] = values
		}
		w := httptest.NewRecorder()
		s.http.Handler.ServeHTTP(w, r)
		return w.Code
	}
	const here, there = "127.0.0.1:4000", "192.0.2.7:4000"
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		if got := get(path, there, nil); got != 200 {
			t.Errorf("%s from another machine: got %d, want 200", path, got)
		}
	}
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/goroutine", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace"} {
		for _, from := range []string{there, "[2001:db8::7]:4000", "127.1.1.4:4000", "@"} {
			if got := get(path, from, nil); got != 403 {
				t.Errorf("%s from %s: got %d, want 403", path, from, got)
			}
		}
		if got := get(path, here, http.Header{"X-Forwarded-For": {"192.0.2.7"}}); got != 403 {
			t.Errorf("%s through a reverse proxy on this machine: got %d, want 403", path, got)
		}
	}
	for _, from := range []string{here, "[::1]:4000", "[::ffff:127.0.0.1]:4000"} {
		if got := get("/debug/pprof/heap", from, nil); got != 200 {
			t.Errorf("heap from %s: got %d, want 200", from, got)
		}
	}
}
