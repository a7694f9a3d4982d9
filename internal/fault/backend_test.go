package fault

import (
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/outage"
)

// Only the first requests have their connections refused, and open connections break.
func TestFirstRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("edge1")
		open, _ := pair(t, s)
		n := Network(pipes{servers: make(chan net.Conn, 100)}, s)
		s.Put(must(t, "backend n2:1 refuse first 2")...)
		if _, err := open.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("an open connection: %v", err)
		}
		for i, refused := range []bool{true, true, false, false} {
			// Neither another fault nor a renewal restarts the count.
			if i == 1 {
				s.Put(must(t, "backend n2:1 refuse first 2", "disk edge1 hang")...)
			}
			conn, err := n.Dial(t.Context(), "tcp", "n2:1")
			if errors.Is(err, syscall.ECONNREFUSED) != refused {
				t.Errorf("request %d: %v", i+1, err)
			}
			if conn != nil {
				conn.Close()
			}
		}
		s.Put()
	})
}

// Requests on one connection are counted, but the TLS handshake before them is not.
func TestFirstSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("edge1")
		client, server := pair(t, s)
		defer client.Close()
		defer server.Close()
		s.Put(must(t, "backend n2:1 slow 1s first 2")...)
		for i, want := range []time.Duration{time.Second, time.Second, time.Second, 0, 0} {
			question := []byte("GET")
			if i == 0 {
				question[0] = 22 // a handshake
			}
			go func() {
				_, _ = io.ReadFull(server, make([]byte, len(question)))
				_, _ = server.Write([]byte("x"))
			}()
			began := time.Now()
			if _, err := client.Write(question); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(client, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != want {
				t.Errorf("request %d took %v, not %v", i, took, want)
			}
			s.Put(must(t, "backend n2:1 slow 1s first 2")...)
		}
		s.Put()
	})
}

func TestEndOfATLSConnectionIsNoRequest(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.StartTLS()
	defer server.Close()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		s := NewSet("edge1")
		s.Hold(must(t, "backend "+server.Listener.Addr().String()+" slow 1ms")...)
		for range 3 {
			raw, err := Network(netx.Host(), s).Dial(t.Context(), "tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
			_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
			if _, err := io.ReadAll(conn); err != nil {
				t.Fatal(err)
			}
			conn.Close()
		}
		if hits := slices.Collect(maps.Values(s.Hits())); !slices.Equal(hits, []int64{3}) {
			t.Errorf("%s: got the hits %v for 3 requests", tls.VersionName(version), hits)
		}
	}
}

func TestSetReportsTheHitsOfItsTally(t *testing.T) {
	f := must(t, "api orders status 503")[0].Fault
	stored := f.Outage()
	stored.BeganAt = 2
	inForce := outage.List{stored}
	tally := outage.NewTally("", func() outage.List { return inForce })
	s := NewSet("edge1")
	s.ReadOutagesFrom(tally)
	s.Hold(Leased{OutageLeaseID("earlier", 1), f}, Leased{OutageLeaseID("current", 2), f}, Leased{"of 1.6.0", f})
	inForce.Draw(tally)
	want := map[string]int64{OutageLeaseID("current", 2): 1, "of 1.6.0": 1}
	if hits := s.Hits(); !maps.Equal(hits, want) {
		t.Errorf("got the hits %v, want %v", hits, want)
	}
	inForce = nil
	tally.Update()
	s.Hold()
	if hits := s.Hits(); !maps.Equal(hits, want) {
		t.Errorf("after the outage, got the hits %v, want %v", hits, want)
	}
}

func TestWhoCountsHits(t *testing.T) {
	for text, want := range map[string][]Role{
		"api orders down":          {Edge},
		"backend 127.0.0.1:1 down": {Edge},
		"function orders down":     {Node, Edge},
		"region us-west-2 down":    {Node, Edge},
		"calls all throttle":       {Node},
		"snapshots edges corrupt":  {Node},
		"dns all lag 1s":           {Node},
		"endpoints all late 1s":    {Node},
		"dns all servfail":         {DNSServer},
		"disk all full":            {Node, Edge, DNSServer},
	} {
		f := must(t, text)[0].Fault
		if got := slices.DeleteFunc([]Role{Node, Edge, DNSServer}, func(r Role) bool { return !f.IsCountedBy(r) }); !slices.Equal(got, want) {
			t.Errorf("%s is counted by %v, want %v", text, got, want)
		}
	}
}

func TestBackendStatusSelectsItsOwnRequests(t *testing.T) {
	s := NewSet("edge1")
	s.Hold(must(t, "backend 127.0.0.1:1 slow 1s", "backend 127.0.0.1:1 status 503 first 2")...)
	var got []int
	for _, address := range []string{"127.0.0.1:2", "127.0.0.1:1", "localhost:1", "127.0.0.1:1"} {
		got = append(got, s.BackendStatus(address))
	}
	if want := []int{0, 503, 503, 0}; !slices.Equal(got, want) {
		t.Errorf("got the statuses %v, want %v", got, want)
	}
}

func TestOtherBackendsLeaveTheFirstRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("edge1")
		n := Network(pipes{servers: make(chan net.Conn, 100)}, s)
		s.Hold(must(t, "backend n2:1 refuse first 1")...)
		other, err := n.Dial(t.Context(), "tcp", "n3:1")
		if err != nil {
			t.Fatal(err)
		}
		other.Close()
		if _, err := n.Dial(t.Context(), "tcp", "n2:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("the first request ended with %v, want a refusal", err)
		}
		s.Hold()
	})
}
