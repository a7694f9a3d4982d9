package integration

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/test/poll"
)

// lateNetwork is the host's network, except that a closed connection can be noticed too late.
type lateNetwork struct {
	netx.Network
	conns []*lateConn
}

func (n *lateNetwork) Dial(ctx context.Context, network, address string, opts ...netx.Option) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, network, address, opts...)
	if err != nil {
		return nil, err
	}
	late := &lateConn{TCPConn: c.(*net.TCPConn), wrote: make(chan struct{})}
	n.conns = append(n.conns, late)
	return late, nil
}

// delay makes the existing connections notice nothing until their next write. This simulates the moment at
// which a backend's idle timeout loses a request.
func (n *lateNetwork) delay() {
	for _, c := range n.conns {
		c.late.Store(true)
	}
}

type lateConn struct {
	*net.TCPConn
	late atomic.Bool
	once sync.Once
	// wrote is closed by the first write after delay.
	wrote chan struct{}
}

func (c *lateConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	if c.late.Load() {
		c.once.Do(func() { close(c.wrote) })
	}
	return n, err
}

func (c *lateConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if c.late.Load() {
		<-c.wrote
	}
	return n, err
}

// SyscallConn also hides the data that has arrived.
func (c *lateConn) SyscallConn() (syscall.RawConn, error) {
	raw, err := c.TCPConn.SyscallConn()
	return &lateRawConn{raw, c}, err
}

type lateRawConn struct {
	syscall.RawConn
	of *lateConn
}

func (c *lateRawConn) Read(f func(fd uintptr) bool) error {
	if c.of.late.Load() {
		return nil
	}
	return c.RawConn.Read(f)
}

// closer is a backend that decides for each request whether to close the connection.
type closer struct {
	address string
	server  *httptest.Server

	mu    sync.Mutex
	got   []string // method and body length of each request
	after map[int]string
	idle  chan struct{} // closed when idle connections may be closed
	// conns counts the closed connections.
	conns atomic.Int32
}

const (
	whenIdle = "close when idle"         // after the response, without announcing it
	silently = "close without an answer" // after the whole request was read
	atHeader = "close after the header"  // before the body was read
	unread   = "answer after the header" // and close, as Python's http.server does
	brutally = "reset without an answer" // as silently, with a TCP reset
)

func newCloser(t *testing.T, secure bool, after map[int]string) *closer {
	b := &closer{after: after, idle: make(chan struct{})}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if secure {
		b.server = httptest.NewTLSServer(nil) // for its certificate
		t.Cleanup(b.server.Close)
		listener = tls.NewListener(listener, &tls.Config{Certificates: b.server.TLS.Certificates})
	}
	b.address = listener.Addr().String()
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { b.serve(c) })
		}
	})
	t.Cleanup(func() { listener.Close(); serving.Wait() })
	return b
}

func (b *closer) serve(c net.Conn) {
	defer b.conns.Add(1)
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		b.mu.Lock()
		what := b.after[len(b.got)]
		b.got = append(b.got, r.Method)
		n := len(b.got)
		b.mu.Unlock()
		switch what {
		case unread:
			fmt.Fprintf(c, "HTTP/1.0 200 OK\r\n\r\nok")
			// Like Python, end the body before the unread request makes Close reset the connection.
			_ = c.(interface{ CloseWrite() error }).CloseWrite()
			return
		case atHeader:
			return
		}
		size, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			return
		}
		b.mu.Lock()
		b.got[n-1] = fmt.Sprintf("%s %d", r.Method, size)
		b.mu.Unlock()
		switch what {
		case brutally:
			_ = c.(*net.TCPConn).SetLinger(0)
			return
		case silently:
			return
		}
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		if what == whenIdle {
			<-b.idle
			return
		}
	}
}

func (b *closer) requests() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.got, ", ")
}

// caller calls the same backend through one Pool, as an edge does.
type caller struct {
	pool    *Pool
	in      *mapping.Integration
	network *lateNetwork
}

func newCaller(t *testing.T, b *closer) *caller {
	network := &lateNetwork{Network: netx.Host()}
	cfg := Config{Network: network}
	scheme := "http://"
	if b.server != nil {
		scheme = "https://"
		cfg.RootCAs = x509.NewCertPool()
		cfg.RootCAs.AddCert(b.server.Certificate())
	}
	p := New(cfg)
	t.Cleanup(p.Close)
	p.verified.direct.once = idleTimeout // the tests may be slow
	return &caller{
		network: network,
		pool:    p,
		in:      mapping.Compile(integrationOf("HTTP_PROXY", scheme+b.address), mapping.API{}),
	}
}

func (c *caller) call(method string, size int, header http.Header) (int, Fault, error) {
	r := httptest.NewRequest(method, "/pets", strings.NewReader(strings.Repeat("x", size)))
	for name, values := range header {
		r.Header[name] = values
	}
	w := httptest.NewRecorder()
	fault, err := c.pool.Serve(w, &Call{Request: r, Integration: c.in, APIID: "abcde12345", Input: InputOf(r)})
	return w.Code, fault, err
}

// awaitReuseByPost lets the idle connections age, because a POST or PATCH would otherwise open a new one.
func awaitReuseByPost() { time.Sleep(minIdle) }

func TestClosedIdleConnection(t *testing.T) {
	for _, secure := range []bool{false, true} {
		for _, size := range []int{0, 10, 20 << 10, 256 << 10, 3 << 20} {
			for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
				if runtime.GOOS != "linux" && (method == "POST" || method == "PATCH") {
					continue // see acknowledged
				}
				t.Run(fmt.Sprintf("%s %d bytes, TLS %v", method, size, secure), func(t *testing.T) {
					b := newCloser(t, secure, map[int]string{0: whenIdle})
					c := newCaller(t, b)
					if _, fault, err := c.call(method, size, nil); fault != None {
						t.Fatalf("first call: fault %v, %v", fault, err)
					}
					c.network.delay()
					awaitReuseByPost()
					close(b.idle)
					poll.Until(t, "the backend closes the idle connection", func() bool { return b.conns.Load() == 1 })
					status, fault, err := c.call(method, size, nil)
					if status != 200 || fault != None {
						t.Errorf("status %d, fault %v, %v; want 200", status, fault, err)
					}
					if want := fmt.Sprintf("%[1]s %[2]d, %[1]s %[2]d", method, size); b.requests() != want {
						t.Errorf("backend received %q, want %q", b.requests(), want)
					}
				})
			}
		}
	}
}

// TestPostIsNotDoubled has a backend that receives a POST on a reused connection and
// breaks the connection: it may have processed the request.
func TestPostIsNotDoubled(t *testing.T) {
	for _, how := range []string{silently, brutally, atHeader} {
		for _, size := range []int{0, 10, 20 << 10, 256 << 10} {
			t.Run(fmt.Sprintf("%s, %d bytes", how, size), func(t *testing.T) {
				b := newCloser(t, false, map[int]string{1: how})
				c := newCaller(t, b)
				if _, fault, err := c.call("POST", size, nil); fault != None {
					t.Fatalf("first call: fault %v, %v", fault, err)
				}
				awaitReuseByPost()
				_, fault, err := c.call("POST", size, nil)
				if fault != Network || err == nil || !strings.Contains(err.Error(), "may have processed it") {
					t.Errorf("fault %v, %v; want Network, with the reason why it isn't sent again", fault, err)
				}
				if got := strings.Count(b.requests(), "POST"); got != 2 {
					t.Errorf("backend received %q, want each POST once", b.requests())
				}
			})
		}
	}
}

func TestOnlyALostPostIsCalledUnrepeatable(t *testing.T) {
	for method, want := range map[string]bool{"POST": true, "GET": false} {
		_, fault, err := newCaller(t, newCloser(t, false, map[int]string{0: silently})).call(method, 0, nil)
		if fault != Network || strings.Contains(err.Error(), "may have processed it") != want {
			t.Errorf("%s on a new connection: fault %v, %v", method, fault, err)
		}
	}
}

func TestIdempotentRequestIsSentAgain(t *testing.T) {
	for _, test := range []struct {
		method string
		header http.Header
	}{
		{"GET", nil},
		{"PUT", nil},
		{"DELETE", nil},
	} {
		t.Run(test.method, func(t *testing.T) {
			b := newCloser(t, false, map[int]string{1: silently})
			c := newCaller(t, b)
			if _, fault, err := c.call("GET", 0, nil); fault != None {
				t.Fatalf("first call: fault %v, %v", fault, err)
			}
			if status, fault, err := c.call(test.method, 10, test.header); status != 200 || fault != None {
				t.Errorf("status %d, fault %v, %v; want 200", status, fault, err)
			}
			if want := fmt.Sprintf("GET 0, %[1]s 10, %[1]s 10", test.method); b.requests() != want {
				t.Errorf("backend received %q, want %q", b.requests(), want)
			}
		})
	}
}

// TestAnswerWithoutReading uses backends that respond and close the connection while the request body is
// still being sent.
func TestAnswerWithoutReading(t *testing.T) {
	for _, secure := range []bool{false, true} {
		for _, size := range []int{10, 150 << 10, 9 << 20} {
			t.Run(fmt.Sprintf("%d bytes, TLS %v", size, secure), func(t *testing.T) {
				after := map[int]string{}
				for i := range min(50, 50<<20/size) {
					after[i] = unread
				}
				c := newCaller(t, newCloser(t, secure, after))
				for i := range after {
					if status, fault, err := c.call("POST", size, nil); status != 200 || fault != None {
						t.Fatalf("call %d: status %d, fault %v, %v; want 200", i, status, fault, err)
					}
				}
			})
		}
	}
}

func TestOrdinaryBodiesReuseConnections(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("an idle connection cannot be checked")
	}
	for _, size := range []int{20 << 10, 256 << 10, 5 << 20} {
		c := newCaller(t, newCloser(t, true, nil))
		calls := 0
		poll.Until(t, "a POST reuses a connection", func() bool {
			if _, fault, err := c.call("POST", size, nil); fault != None {
				t.Fatalf("%d bytes: fault %v, %v", size, fault, err)
			}
			calls++
			return len(c.network.conns) < calls
		})
		if used := c.pool.requests.MemoryUsed(); used != 0 {
			t.Errorf("%d bytes are still held", used)
		}
	}
}

func TestBodyInAFileIsSentAgain(t *testing.T) {
	b := newCloser(t, false, map[int]string{1: silently})
	c := newCaller(t, b)
	c.pool.requests = spool.NewStore(spool.Config{Memory: 100_000, Dir: t.TempDir()})
	for _, size := range []int{0, 200_000} {
		if _, fault, err := c.call("PUT", size, nil); fault != None {
			t.Fatalf("fault %v, %v", fault, err)
		}
	}
	if want := "PUT 0, PUT 200000, PUT 200000"; b.requests() != want {
		t.Errorf("the backend received %q, want %q", b.requests(), want)
	}
}
