package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/test/memnet"
)

// A reused connection still has the deadline of an earlier call. That deadline must neither cut short a
// call with a later deadline nor prolong a call with an earlier deadline.
func TestDeadlinesOfKeptConnections(t *testing.T) {
	hold := make(chan time.Duration, 1)
	var conns atomic.Int32
	b := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(<-hold):
		case <-r.Context().Done():
		}
	}))
	b.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			conns.Add(1)
		}
	}
	b.Start()
	defer b.Close()
	p := New(Config{Network: netx.Host()})
	defer p.Close()
	call := func(limitedTo, takes time.Duration) error {
		hold <- takes
		ctx := limit(t.Context(), limitedTo)
		defer ctx.end()
		r, err := http.NewRequestWithContext(ctx, "GET", b.URL, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		res, err := p.RoundTrip(r)
		if err != nil {
			if ctx.Err() == nil {
				t.Errorf("%v, but the context goes on", err)
			}
			return err
		}
		_, err = io.Copy(io.Discard, res.Body)
		return errors.Join(err, res.Body.Close())
	}
	if err := call(time.Minute, 0); err != nil {
		t.Fatal(err)
	}
	p.verified.direct.mu.Lock()
	for _, kept := range p.verified.direct.idle {
		kept[0].readBy(time.Now().Add(20 * time.Millisecond))
	}
	p.verified.direct.mu.Unlock()
	if err := call(time.Minute, 60*time.Millisecond); err != nil {
		t.Errorf("ended by the deadline of an earlier call: %v", err)
	}
	began := time.Now()
	if err := call(50*time.Millisecond, time.Minute); err == nil || time.Since(began) > 30*time.Second {
		t.Errorf("%v after %v", err, time.Since(began))
	}
	if n := conns.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

// To code that waits on it, the context of a call behaves like any other context.
func TestLimit(t *testing.T) {
	client, leave := context.WithCancel(t.Context())
	for name, c := range map[string]struct {
		end  func(*limited)
		want error
	}{
		"time":   {func(c *limited) { <-c.Done() }, context.DeadlineExceeded},
		"end":    {func(c *limited) { c.end() }, context.Canceled},
		"client": {func(*limited) { leave() }, context.Canceled},
	} {
		timeout := time.Minute
		if name == "time" {
			timeout = time.Millisecond
		}
		parent := t.Context()
		if name == "client" {
			parent = client
		}
		ctx := limit(parent, timeout)
		if name != "time" && ctx.Err() != nil {
			t.Errorf("%s: %v at the beginning", name, ctx.Err())
		}
		below, cancel := context.WithCancel(ctx)
		c.end(ctx)
		<-below.Done()
		if !errors.Is(ctx.Err(), c.want) || !errors.Is(below.Err(), c.want) {
			t.Errorf("%s: %v, below %v, want %v", name, ctx.Err(), below.Err(), c.want)
		}
		cancel()
		ctx.end()
	}
}

// memoryNetwork can only dial.
type memoryNetwork struct {
	netx.Network
	memory memnet.Network
}

func (n *memoryNetwork) Dial(ctx context.Context, network, address string, _ ...netx.Option) (net.Conn, error) {
	return n.memory.Dial(ctx, network, address)
}

// proxyInMemory is like proxyTo, for a test in virtual time.
func proxyInMemory(t *testing.T, backend http.HandlerFunc) (*Pool, *mapping.Integration) {
	network := &memoryNetwork{}
	server := network.memory.NewUnstartedServer(backend)
	server.Start()
	t.Cleanup(server.Close)
	p := New(Config{Network: network})
	t.Cleanup(p.Close)
	return p, mapping.Compile(integrationOf("HTTP_PROXY", server.URL), mapping.API{})
}

// The integration timeout measures the backend's time. Time spent waiting for a slow client does not count,
// but time spent waiting for a backend that stops reading does.
func TestSlowUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, part = 300 * time.Millisecond, 16 << 10
		reading := func(w http.ResponseWriter, r *http.Request) {
			n, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, n)
		}
		stopped := make(chan struct{})
		stuck := func(http.ResponseWriter, *http.Request) { <-stopped }
		defer close(stopped)
		for _, c := range []struct {
			backend http.HandlerFunc
			// length is -1 if the length is not announced.
			length int64
			pause  time.Duration
			parts  int
			want   Fault
		}{{reading, 3 * part, timeout, 3, None}, {reading, -1, timeout, 3, None}, {stuck, -1, 0, MaxBody / part, Timeout}} {
			p, in := proxyInMemory(t, c.backend)
			in.Timeout = timeout
			body, client := io.Pipe()
			go func() {
				defer client.Close()
				for range c.parts {
					time.Sleep(c.pause)
					if _, err := client.Write(make([]byte, part)); err != nil {
						return
					}
				}
			}()
			r := httptest.NewRequest("POST", "/", body)
			r.ContentLength = c.length
			w := httptest.NewRecorder()
			fault, err := p.Serve(w, &Call{Request: r, Integration: in, APIID: "abcde12345", Input: InputOf(r)})
			if fault != c.want || fault == None && w.Body.String() != fmt.Sprint(c.parts*part) {
				t.Errorf("%+v: fault %v, %v, %s", c, fault, err, w.Body)
			}
			body.Close()
		}
	})
}
