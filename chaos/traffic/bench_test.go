package traffic

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/test/memnet"
)

// serve starts one server for each handler, and returns a client that knows the servers as the edges a, b
// and so on.
func serve(t *testing.T, handlers ...http.HandlerFunc) *Client {
	t.Helper()
	return serveOn(t, new(memnet.Network), handlers...)
}

func serveOn(t *testing.T, network *memnet.Network, handlers ...http.HandlerFunc) *Client {
	t.Helper()
	config := Config{
		Request: Request{Method: "GET", Host: "example.com", Path: "/test"},
		Dial:    network.Dial,
		Roots:   x509.NewCertPool(),
		Timeout: time.Minute,
	}
	for i, handler := range handlers {
		id := string(rune('a' + i))
		server := network.NewUnstartedServer(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("x-postern-edge", id)
			handler(w, r)
		})
		server.StartTLS()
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
	if c.ConnectToAllEdges(t.Context()); len(c.UnreachedEdges()) > 0 {
		t.Fatalf("these edges were not found: %v", c.UnreachedEdges())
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

func TestConnectingSparesASlowBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		slow := func(http.ResponseWriter, *http.Request) {
			calls.Add(1)
			time.Sleep(time.Second)
		}
		c := serve(t, slow)
		if c.ConnectToAllEdges(t.Context()); len(c.UnreachedEdges()) > 0 || calls.Load() != 2 {
			t.Errorf("%d calls did not reach %v, want only the first round of 2 calls", calls.Load(), c.UnreachedEdges())
		}
	})
}

// stalling returns a handler that sends no response until some time after its first request.
func stalling(stall time.Duration) http.HandlerFunc {
	end := sync.OnceValue(func() time.Time { return time.Now().Add(stall) })
	return func(http.ResponseWriter, *http.Request) { time.Sleep(max(time.Until(end()), time.Millisecond)) }
}

// TestStallCountsForQueuedRequests stalls the only connection for the whole run. A closed-loop generator would
// report one slow request. Here, half of the requests must have waited for about half of the stall.
func TestStallCountsForQueuedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = 400 * time.Millisecond
		c := serve(t, stalling(stall))
		totals := Bench{Rate: 100, For: stall, Connections: 1, Record: history.New(nil, time.Now, nil)}.Run(t.Context(), c)
		if totals.Responses != 40 || totals.Unsent != 0 || totals.Results[Result{history.Allowed, http.StatusOK, requestclass.Served}] != 40 {
			t.Errorf("want 40 responses, got %+v", totals)
		}
		if median := totals.Latency.Quantile(0.5); median < stall*45/100 {
			t.Errorf("the median latency is %v, although the server stalled for %v", median, stall)
		}
	})
}

func TestStallIsMeasuredAtSaturation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = 400 * time.Millisecond
		c := serve(t,
			// Virtual time passes only if responses take some.
			func(http.ResponseWriter, *http.Request) { time.Sleep(stall / 10) },
			stalling(stall))
		totals := Bench{For: stall, Connections: 4, Record: history.New(nil, time.Now, nil)}.Run(t.Context(), c)
		// The edges share an address, so a new connection for either edge can lead to the stalled one.
		if got := totals.Stall; got.Edge == AnyEdge || got.Length < stall {
			t.Errorf("the longest stall is %+v, want at least %v at a known edge", got, stall)
		}
	})
}

func TestResponseOfNoEdge(t *testing.T) {
	for header, want := range map[string]string{"Server": NoEdge, "x-amzn-RequestId": history.Allowed} {
		c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Del("x-postern-edge")
			w.Header().Set(header, "value")
			w.WriteHeader(http.StatusMovedPermanently)
		})
		c.cfg.Edges = nil
		totals := Bench{Rate: 100, For: 20 * time.Millisecond, Connections: 1, Record: history.New(nil, time.Now, nil)}.Run(t.Context(), c)
		if totals.Results[Result{want, http.StatusMovedPermanently, requestclass.Redirected}] != 2 || (len(totals.Edges) == 0) != (want == NoEdge) {
			t.Errorf("redirects with the header %s gave %v by the edges %v, want 2 that are %s", header, totals.Results, totals.Edges, want)
		}
	}
}

// TestWatchAddresses includes an address that completes the TCP handshake and then stays silent, as a network ACL does.
func TestWatchAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		c := serveOn(t, network,
			func(http.ResponseWriter, *http.Request) {},
			func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("x-amzn-ErrorType", "AccessDeniedException")
				w.WriteHeader(http.StatusForbidden)
			})
		c.cfg.Timeout = time.Second
		silent := network.Listen()
		defer silent.Close()
		checks := c.WatchAddresses(t.Context(), append(c.Addresses(), silent.Addr().String()), func() { time.Sleep(probeInterval) })
		for i, want := range []struct{ dead, denied bool }{{}, {denied: true}, {dead: true}} {
			got := checks[i]
			if got.Attempts == 0 || (got.Failures == got.Attempts) != want.dead || got.Denied != want.denied {
				t.Errorf("the check of address %d gave %+v, want %+v", i, got, want)
			}
		}
		c.cfg.Request.Plain = true
		if got := c.WatchAddresses(t.Context(), []string{silent.Addr().String()}, func() {})[0]; got.Failures != 1 {
			t.Errorf("the check of a silent address without TLS gave %+v, want 1 failure", got)
		}
	})
}

func TestDeadEdgeIsNoOutage(t *testing.T) {
	const latency = 10 * time.Millisecond
	for name, test := range map[string]struct {
		ownAddress, shared  bool
		responses, diverted int
	}{
		"the edges share their address":    {responses: 100, diverted: 50},
		"clients avoid the edge's address": {ownAddress: true, shared: true, responses: 100, diverted: 50},
		"clients use the edge's address":   {ownAddress: true, responses: 50},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := new(memnet.Network)
			cfg := serveOn(t, network, func(http.ResponseWriter, *http.Request) { time.Sleep(latency) }).cfg
			alive := cfg.Addresses[0]
			cfg.Edges = append(cfg.Edges, "dead")
			cfg.Dial = func(ctx context.Context, protocol, address string) (net.Conn, error) {
				if address != alive {
					return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
				}
				return network.Dial(ctx, protocol, address)
			}
			deadAddress := alive
			if test.ownAddress {
				deadAddress = "127.0.0.2:1"
				cfg.Addresses = append(cfg.Addresses, deadAddress)
			}
			if test.shared {
				cfg.DialShared = func(ctx context.Context, protocol, _ string) (net.Conn, error) {
					return network.Dial(ctx, protocol, alive)
				}
			}
			c := New(cfg)
			defer c.Close()
			c.found = []*edge{{id: "a", address: alive}, {id: "dead", address: deadAddress}}
			totals := Bench{Rate: 50, For: 2 * time.Second, Connections: 32, Record: history.New(nil, time.Now, nil)}.Run(t.Context(), c)
			if totals.Requests != 100 || totals.Responses != test.responses || totals.Diverted["dead"] != test.diverted {
				t.Errorf("%s: %d of %d requests got a response, and %v were diverted; want %+v",
					name, totals.Responses, totals.Requests, totals.Diverted, test)
			}
			if longest := totals.Latency.Quantile(1); test.diverted > 0 && longest >= 2*latency {
				t.Errorf("%s: the longest latency is %v, want that of one response, %v", name, longest, latency)
			}
		})
	}
}
