package edge

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/poll"
)

// Guarantee 6: nothing is served before the first snapshot.
func TestNothingBeforeTheFirstTable(t *testing.T) {
	e, _, _ := newEdge(t, nil)
	if e.Ready() == nil {
		t.Error("ready without a snapshot")
	}
	w := httptest.NewRecorder()
	e.ServeHTTP(w, httptest.NewRequest("GET", "https://"+publicHost+"/prod/pets", nil))
	if w.Code != 403 || w.Body.String() != bodyForbidden {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

// waits reports whether the edge is running but not yet listening, because it has no table.
func waits(e *Edge) func() bool {
	return func() bool {
		err := e.listen.Ready()
		return err != nil && err.Error() == "not listening yet"
	}
}

// While an edge loads its table, it refuses connections, so that clients and load balancers try another
// edge. It never denies a call that it would allow a moment later.
func TestPublicListenerOpensWithTheFirstTable(t *testing.T) {
	needLoopback(t)
	e, pool, port := newEdge(t, nil)
	r := &running{Edge: e, t: t, port: port, pool: pool}
	r.run()
	poll.Until(t, "the edge runs", waits(e))
	c := privateCall()
	c.from, c.to, c.host = "127.0.0.1", "127.0.0.1", publicHost
	if _, err := r.do(c); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("without a table: got %v, want a refused connection", err)
	}
	r.install(newWorld())
	if res := r.must(c); res.status != 200 {
		t.Errorf("with a table: got %d %s", res.status, res.body)
	}
}

// An edge that starts after its removal from the cluster denies all requests. If it refused connections, it
// would appear to have failed.
func TestPublicListenerOfARemovedEdge(t *testing.T) {
	needLoopback(t)
	e, pool, port := newEdge(t, nil)
	r := &running{Edge: e, t: t, port: port, pool: pool}
	r.run()
	e.Install(nil)
	poll.Until(t, "the edge listens", func() bool { return e.listen.Ready() == nil })
	c := privateCall()
	c.from, c.to, c.host = "127.0.0.1", "127.0.0.1", publicHost
	if res := r.must(c); res.status != 403 {
		t.Errorf("got %d %s, want 403", res.status, res.body)
	}
}

// If the address is in use when the first table arrives, the process must not keep running without its
// listener.
func TestPublicListenerThatCantOpen(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	e, _, _ := newEdge(t, func(c *Config) { c.PublicAddr = taken.Addr().String() })
	ended := make(chan error, 1)
	go func() { ended <- e.Run(t.Context()) }()
	poll.Until(t, "the edge runs", waits(e))
	e.Install(nil)
	if err := <-ended; !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), taken.Addr().String()) {
		t.Errorf("ended with %v, want that the address is in use", err)
	}
}

// A canary takes its share of a stage's requests, with its own routes.
func TestCanary(t *testing.T) {
	w := newWorld()
	canary := newWorld().stages[0]
	canary.Routes = canary.Routes[:0]
	for _, r := range newWorld().stages[0].Routes {
		if r.Path == "/pets" && r.HttpMethod == "GET" {
			r.Method = mock(299)
			canary.Routes = append(canary.Routes, r)
		}
	}
	r := start(t, w, nil)
	for percent, want := range map[float64][]int{0: {200}, 100: {299}, 50: {200, 299}} {
		w.stages[0].Canary = &edgev1.Canary{PercentTraffic: percent, Stage: canary}
		r.install(w)
		seen := map[int]bool{}
		client := r.client(clientA, eniA)
		for range 40 {
			res, err := client.Get("https://" + privateHost + "/prod/pets")
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, res.Body)
			res.Body.Close()
			seen[res.StatusCode] = true
		}
		if len(seen) != len(want) || !seen[want[0]] {
			t.Errorf("%v percent: got %v, want %v", percent, seen, want)
		}
	}
}

// An API without stages that is alone in its region still gets a certificate, so that clients get a
// response.
func TestRegionOfAnAPIWithoutStage(t *testing.T) {
	w := newWorld()
	r := start(t, w, nil)
	w.apis = append(w.apis, &edgev1.Api{Id: "ireland001", Account: account, Region: "eu-west-1", EndpointType: "REGIONAL"})
	r.install(w)
	c := privateCall()
	c.from, c.to, c.host = "127.0.0.1", "127.0.0.1", "ireland001.execute-api.eu-west-1.amazonaws.com"
	poll.Until(t, "the certificate is signed", func() bool { // its handshake may come before the request for a signature
		res, err := r.do(c)
		return err == nil && res.status == 403 && res.body == bodyForbidden
	})
}

// An edge that was removed from the cluster has no table any more.
func TestWithoutTableAgain(t *testing.T) {
	w := newWorld()
	r := start(t, w, nil)
	client := r.client(clientA, eniA)
	get := func() int {
		res, err := client.Get("https://" + privateHost + "/prod/pets")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body)
		return res.StatusCode
	}
	if s := get(); s != 200 {
		t.Fatalf("got %d", s)
	}
	r.Install(nil)
	if s := get(); s != 403 {
		t.Errorf("got %d", s)
	}
	if r.Ready() == nil {
		t.Error("ready without a table")
	}
	c := privateCall()
	c.from, c.to, c.host = "127.0.0.1", "127.0.0.1", publicHost
	if res := r.must(c); res.status != 403 {
		t.Errorf("public side: got %d", res.status)
	}
}

// A network interface that can't be bound does not block the others, and is
// bound as soon as possible.
func TestInterfaceThatCantBeBound(t *testing.T) {
	needLoopback(t)
	var taken net.Listener
	w := newWorld()
	r := start(t, w, func(c *Config) {
		var err error
		if taken, err = net.Listen("tcp", fmt.Sprintf("%s:%d", eniA, c.Port)); err != nil {
			t.Fatal(err)
		}
	})
	c := privateCall()
	c.from, c.to = clientB, eniB
	if res := r.must(c); res.status != 200 {
		t.Errorf("another interface: got %d", res.status)
	}
	taken.Close()
	poll.Until(t, "the address is served again", func() bool {
		res, err := r.do(privateCall())
		return err == nil && res.status == 200
	})
}

// A request that did not come through a listener has no arrival, and is denied.
func TestNoArrivalNoAnswer(t *testing.T) {
	e, _, _ := newEdge(t, nil)
	table, _ := compile.Compile(nil, newWorld().update(t, 1))
	e.Install(table)
	for _, host := range []string{publicHost, privateHost} {
		w := httptest.NewRecorder()
		e.ServeHTTP(w, httptest.NewRequest("GET", "https://"+host+"/prod/pets", nil))
		if w.Code != 403 {
			t.Errorf("%s: got %d", host, w.Code)
		}
	}
}

func TestListenersFollowTheTable(t *testing.T) {
	w := newWorld()
	r := start(t, w, func(c *Config) { c.AZs = []string{region + "a"} })
	dials := func(addr string) bool {
		conn, err := netx.Host().Dial(t.Context(), "tcp", fmt.Sprintf("%s:%d", addr, r.port), netx.From(netip.MustParseAddr(clientA)))
		if err == nil {
			conn.Close()
		}
		return err == nil
	}
	w.vpces[0].Enis = append(w.vpces[0].Enis,
		&edgev1.Eni{Id: "eni-new", Az: region + "a", Address: "10.61.1.10", BindAddress: "127.61.1.10"},
		&edgev1.Eni{Id: "eni-else", Az: region + "b", Address: "10.61.2.10", BindAddress: "127.61.2.10"})
	r.install(w)
	// Install returns only once the address accepts connections, because an edge acknowledges right
	// afterward.
	if !dials("127.61.1.10") {
		t.Error("a new interface is not bound when Install returns")
	}
	if dials("127.61.2.10") {
		t.Error("an interface of another zone is bound")
	}
	c := privateCall()
	c.to = "127.61.1.10"
	if res := r.must(c); res.status != 200 {
		t.Errorf("new interface: got %d", res.status)
	}
	w.vpces[0].Enis = w.vpces[0].Enis[:1]
	r.install(w)
	poll.Until(t, "the address is closed", func() bool { return !dials("127.61.1.10") })
	if !dials(eniA) {
		t.Error("an interface that stayed is gone")
	}
}

// Requests on a connection that outlives its endpoint are denied.
func TestConnectionOfADeletedEndpoint(t *testing.T) {
	w := newWorld()
	r := start(t, w, nil)
	client := r.client(clientA, eniA)
	get := func() int {
		res, err := client.Get("https://" + privateHost + "/prod/pets")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		// Read the body, or the connection is not reused.
		_, _ = io.Copy(io.Discard, res.Body)
		return res.StatusCode
	}
	if s := get(); s != 200 {
		t.Fatalf("got %d", s)
	}
	w.vpces = w.vpces[1:]
	r.install(w)
	if s := get(); s != 403 {
		t.Errorf("after its endpoint was deleted the connection gets %d", s)
	}
}

// client returns an HTTP client that reuses its connections.
func (r *running) client(from, to string) *http.Client {
	transport := &http.Transport{
		TLSClientConfig:     &tls.Config{RootCAs: r.pool, ServerName: privateHost},
		MaxIdleConnsPerHost: 64,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return netx.Host().Dial(ctx, "tcp", fmt.Sprintf("%s:%d", to, r.port), netx.From(netip.MustParseAddr(from)))
		},
	}
	r.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: 10 * time.Second}
}

// Guarantee 4: each request is decided by a single version, whatever is installed meanwhile, and the
// response includes that version. Guarantee 3: versions never decrease.
func TestSwapUnderLoad(t *testing.T) {
	w := newWorld()
	r := start(t, w, nil)
	denied := newWorld()
	denied.stages[0].Policy = ""
	var stop atomic.Bool
	var load sync.WaitGroup
	for range 4 {
		client := r.client(clientA, eniA)
		load.Go(func() {
			last := 0
			for !stop.Load() {
				res, err := client.Get("https://" + privateHost + "/prod/pets")
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.Copy(io.Discard, res.Body)
				res.Body.Close()
				version := 0
				_, _ = fmt.Sscan(res.Header.Get("x-postern-version"), &version)
				if want := map[int]int{1: 200, 0: 403}[version%2]; res.StatusCode != want {
					t.Errorf("version %d answered %d", version, res.StatusCode)
				}
				if version < last {
					t.Errorf("version went back from %d to %d", last, version)
				}
				last = version
			}
		})
	}
	for range 50 {
		r.install(denied)
		r.install(w)
	}
	stop.Store(true)
	load.Wait()
}

// A stopping edge serves its in-flight requests and waiting connections. The other edge at the same address
// keeps running.
func TestDrain(t *testing.T) {
	w := newWorld()
	first := start(t, w, nil)
	port := first.port
	second, _, _ := newEdge(t, func(c *Config) { c.Port, c.PublicAddr = port, fmt.Sprintf("127.0.0.1:%d", port) })
	table, _ := compile.Compile(nil, w.update(t, 1))
	second.Install(table)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- second.Run(ctx) }()
	poll.Until(t, "the second edge is ready", func() bool { return second.Ready() == nil })
	var stop atomic.Bool
	var load sync.WaitGroup
	var failed, done atomic.Int64
	const clients = 4
	for range clients {
		load.Go(func() {
			for !stop.Load() {
				raw, err := netx.Host().Dial(t.Context(), "tcp", fmt.Sprintf("%s:%d", eniA, port), netx.From(netip.MustParseAddr(clientA)))
				if err != nil {
					failed.Add(1)
					continue
				}
				conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, ServerName: privateHost})
				conn.SetDeadline(time.Now().Add(time.Minute))
				if err := conn.Handshake(); err != nil {
					failed.Add(1)
				}
				conn.Close()
				done.Add(1)
			}
		})
	}
	poll.Until(t, "50 requests are answered", func() bool { return done.Load() > 50 })
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	before := done.Load()
	poll.Until(t, "50 more requests are answered", func() bool { return done.Load() > before+50 })
	stop.Store(true)
	load.Wait()
	// Each client may lose one connection that arrives between the last accept and the close.
	if n := failed.Load(); n > clients {
		t.Errorf("%d of %d connections failed while an edge stopped", n, done.Load())
	}
}

// A client that keeps using its connection loses no request while an edge stops.
func TestDrainOfConnectionsInUse(t *testing.T) {
	needLoopback(t)
	e, pool, port := newEdge(t, nil)
	r := &running{Edge: e, t: t, port: port, pool: pool}
	r.install(newWorld())
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- e.Run(ctx) }()
	poll.Until(t, "the edge is ready", func() bool { return e.Ready() == nil })
	const clients = 8
	var answered atomic.Int64
	var load sync.WaitGroup
	for range clients {
		raw, err := netx.Host().Dial(t.Context(), "tcp", fmt.Sprintf("%s:%d", eniA, port), from(clientA))
		if err != nil {
			t.Fatal(err)
		}
		load.Go(func() {
			conn := r.secure(raw)
			defer conn.Close()
			in := bufio.NewReader(conn)
			for {
				fmt.Fprintf(conn, "POST /prod/pets HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\n\r\n", privateHost)
				res, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Errorf("a request was lost: %v", err)
					return
				}
				_, _ = io.Copy(io.Discard, res.Body)
				answered.Add(1)
				if res.Close {
					return
				}
			}
		})
	}
	poll.Until(t, "100 requests are answered", func() bool { return answered.Load() > 100 })
	cancel()
	load.Wait() // the edge announces the end to each client
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// A decision, from host name to policies, does not allocate.
func TestDecideDoesNotAllocate(t *testing.T) {
	w := newWorld()
	w.stages[0].Policy = `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"` + arn(privateAPI) + `/prod/*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"*","Condition":{"StringNotEquals":{"aws:SourceVpce":"` + vpceA + `"}}},` +
		`{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"*","Condition":{"NotIpAddress":{"aws:VpcSourceIp":"10.61.0.0/16"}}}]}`
	w.vpces[0].Policy = allowAll
	e, q, r := decision(t, w)
	if n := testing.AllocsPerRun(200, func() {
		in, a := q.snapshot, q.arrival
		q.reset()
		q.snapshot, q.arrival = in, a
		if v := e.routeAndAuthorize(q, r); v != allowed {
			t.Fatalf("the request was refused (%s), want it allowed", refusals[v].reason)
		}
	}); n != 0 {
		t.Errorf("decide allocates %v times", n)
	}
}

// decision returns an edge and a request for it to decide.
func decision(t testing.TB, w *world) (*Edge, *request, *http.Request) {
	e := bare(t)
	table, rejected := compile.Compile(nil, w.update(t, 1))
	if len(rejected) > 0 {
		t.Fatalf("the resources %v were rejected, want none", rejected)
	}
	e.Install(table)
	r := httptest.NewRequest("GET", "https://"+privateHost+"/prod/pets/7", nil)
	r.Header.Set("User-Agent", "curl/8")
	q := &request{snapshot: e.current.Load(), arrival: &vpce.Arrival{
		Endpoint: vpceA, VPC: vpcA, Source: netip.MustParseAddr("10.61.0.50"), Interface: netip.MustParseAddr("10.61.0.10"),
	}}
	return e, q, r
}

func BenchmarkDecide(b *testing.B) {
	e, q, r := decision(b, newWorld())
	in, a := q.snapshot, q.arrival
	b.ReportAllocs()
	for b.Loop() {
		q.reset()
		q.snapshot, q.arrival = in, a
		if v := e.routeAndAuthorize(q, r); v != allowed {
			b.Fatalf("the request was refused, want it allowed: %v", refusals[v].reason)
		}
	}
}
