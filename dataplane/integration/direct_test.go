package integration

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
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/netx"
)

// scripted is a backend that responds to each request with the next scripted response.
type scripted struct {
	*httptest.Server
	mu    sync.Mutex
	conns int
	got   []string
}

func newScripted(t *testing.T, secure bool, answers ...string) *scripted {
	b := &scripted{}
	b.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		b.got = append(b.got, r.Method)
		answer := answers[min(len(b.got), len(answers))-1]
		b.mu.Unlock()
		c, rw, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		for {
			_, _ = io.WriteString(c, answer)
			r, err := http.ReadRequest(rw.Reader)
			if err != nil {
				return
			}
			b.mu.Lock()
			b.got = append(b.got, r.Method)
			answer = answers[min(len(b.got), len(answers))-1]
			b.mu.Unlock()
		}
	}))
	b.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			b.mu.Lock()
			b.conns++
			b.mu.Unlock()
		}
	}
	if secure {
		b.StartTLS()
	} else {
		b.Start()
	}
	t.Cleanup(b.Close)
	return b
}

func (b *scripted) connections() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.conns
}

func proxyTo(t *testing.T, url string) (*Pool, *mapping.Integration) {
	p := New(Config{Network: netx.Host()})
	t.Cleanup(p.Close)
	in := mapping.Compile(integrationOf("HTTP_PROXY", url), mapping.API{})
	in.Insecure = true
	return p, in
}

func callBy(ctx context.Context, p *Pool, in *mapping.Integration, method string) (*httptest.ResponseRecorder, Fault, error) {
	r := httptest.NewRequestWithContext(ctx, method, "/pets", nil)
	w := httptest.NewRecorder()
	fault, err := p.Serve(w, &Call{Request: r, Integration: in, APIID: "abcde12345", Input: InputOf(r)})
	return w, fault, err
}

// Calls share a connection unless its backend or a response says otherwise.
func TestConnectionsAreKept(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	for _, test := range []struct {
		name, answer, body string
		method             string
		conns              int
	}{
		{"a body of known length", ok, "ok", "GET", 1},
		{"chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", "ok", "GET", 1},
		{"no body", "HTTP/1.1 204 No Content\r\n\r\n", "", "GET", 1},
		{"HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n", "", "HEAD", 1},
		{"hints first", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + ok, "ok", "GET", 1},
		{"announced end", "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok", "ok", "GET", 3},
		{"an old backend", "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok", "ok", "GET", 3},
		{"more than asked for", ok + ok, "ok", "GET", 3},
	} {
		for _, secure := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, TLS %v", test.name, secure), func(t *testing.T) {
				b := newScripted(t, secure, test.answer)
				p, in := proxyTo(t, b.URL)
				for range 3 {
					w, fault, err := callBy(t.Context(), p, in, test.method)
					if fault != None || w.Code/100 != 2 || w.Body.String() != test.body {
						t.Fatalf("got %d %q, fault %v, %v", w.Code, w.Body, fault, err)
					}
				}
				if p.unverified.direct.blind.Load() {
					t.Skip("this system can't tell whether an idle connection has ended")
				}
				if got := b.connections(); got != test.conns {
					t.Errorf("3 calls took %d connections, want %d", got, test.conns)
				}
			})
		}
	}
}

func TestBadAnswers(t *testing.T) {
	for _, test := range []struct{ name, answer, want string }{
		{"a long header", "HTTP/1.1 200 OK\r\nX-A: " + strings.Repeat("a", maxHead) + "\r\n\r\n", fmt.Sprint(maxHead)},
		{"hints without end", strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", 100), "1xx"},
		{"another protocol", "SSH-2.0-OpenSSH_9.6\r\n", "malformed HTTP"},
		{"an upgrade", "HTTP/1.1 101 Switching Protocols\r\n\r\n", "101"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, in := proxyTo(t, newScripted(t, false, test.answer).URL)
			w, fault, err := callBy(t.Context(), p, in, "GET")
			if fault != Network || err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %d, fault %v, %v; want Network and %q", w.Code, fault, err, test.want)
			}
		})
	}
}

// Any response shows that the backend has received the request.
func TestBadAnswerIsNotRetried(t *testing.T) {
	const ok = "HTTP/1.1 204 No Content\r\n\r\n"
	p, in := proxyTo(t, newScripted(t, false, ok, "nonsense\r\n", ok).URL)
	for _, want := range []Fault{None, Network} {
		if _, fault, err := callBy(t.Context(), p, in, "GET"); fault != want {
			t.Errorf("got the fault %v, %v; want %v", fault, err, want)
		}
	}
}

func TestIdleConnectionsAreLimited(t *testing.T) {
	for backends, want := range map[int]int{1: maxIdlePerHost, 100: maxIdle} {
		d := &direct{}
		for i := range 2 * maxIdle {
			near, _ := net.Pipe()
			d.keep(&line{to: origin{"http", fmt.Sprint(i % backends)}, conn: newConn(near), open: func() bool { return true }})
		}
		if d.count != want {
			t.Errorf("%d connections to %d backends are kept, want %d", d.count, backends, want)
		}
		d.CloseIdleConnections()
	}
}

// A call ends, and its connection is closed, when the client disconnects or the call times out.
func TestCallsEndWithTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := make(chan struct{})
		p, in := proxyInMemory(t, func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			released <- struct{}{}
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(20*time.Millisecond, cancel)
		if _, fault, err := callBy(ctx, p, in, "GET"); fault != Aborted {
			t.Errorf("client gone: fault %v, %v", fault, err)
		}
		<-released
		in.Timeout = 20 * time.Millisecond
		if _, fault, err := callBy(t.Context(), p, in, "GET"); fault != Timeout {
			t.Errorf("too late: fault %v, %v", fault, err)
		}
		<-released
	})
}

// A backend may close a connection after its response without announcing it. The close must have had time
// to arrive before the connection carries a request that cannot be retried.
func TestConnectionsSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &direct{once: onceTimeout}
		defer d.CloseIdleConnections()
		to := origin{"http", "backend"}
		var all []*line
		for range 3 {
			near, _ := net.Pipe()
			all = append(all, &line{to: to, conn: newConn(near), open: func() bool { return true }, in: bufio.NewReader(near)})
		}
		d.keep(all[0])
		if d.take(to, false) != nil {
			t.Error("a connection that was used just before carries a POST")
		}
		time.Sleep(minIdle)
		d.keep(all[1])
		d.keep(all[2])
		for _, c := range []struct {
			safe bool
			want *line
		}{{false, all[0]}, {false, nil}, {true, all[2]}, {true, all[1]}, {true, nil}} {
			if got := d.take(to, c.safe); got != c.want {
				t.Errorf("safe %v: another connection", c.safe)
			}
		}
	})
}

// Idle connections are closed when they expire, even if no further call is made.
func TestIdleConnectionsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &direct{once: onceTimeout}
		ends := make([]net.Conn, 3)
		to := origin{"http", "backend"}
		for i := range ends {
			near, far := net.Pipe()
			ends[i] = far
			if !d.keep(&line{to: to, conn: newConn(near), open: func() bool { return true }, in: bufio.NewReader(near)}) {
				t.Fatal("not kept")
			}
			time.Sleep(time.Second)
		}
		if l := d.take(to, false); l != nil {
			t.Error("a connection that was idle for a second carries a POST")
		}
		l := d.take(to, true)
		if l == nil {
			t.Fatal("no connection is left")
		}
		_ = l.conn.Close()
		time.Sleep(idleTimeout)
		for _, far := range ends[:2] {
			if _, err := far.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("got %v, want the end", err)
			}
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.count != 0 || len(d.idle) != 0 || d.sweep != nil {
			t.Errorf("%d connections are counted, %d lists, timer %v", d.count, len(d.idle), d.sweep)
		}
	})
}

// heldConn holds back what is written until release.
type heldConn struct {
	net.Conn
	held []byte
	hold bool
}

func (c *heldConn) Write(p []byte) (int, error) {
	if c.hold {
		c.held = append(c.held, p...)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *heldConn) release() error {
	c.hold = false
	_, err := c.Conn.Write(c.held)
	return err
}

// TLS may have read more data than it has returned. The check detects such data and has no side effects.
func TestDry(t *testing.T) {
	b := httptest.NewUnstartedServer(nil)
	b.StartTLS()
	defer b.Close()
	for reads, want := range map[int]bool{1: false, 2: true} {
		near, far := net.Pipe()
		held := &heldConn{Conn: far}
		server := tls.Server(held, &tls.Config{Certificates: b.TLS.Certificates})
		sent := make(chan error, 1)
		go func() {
			err := server.Handshake()
			held.hold = true
			for range 2 {
				_, write := io.WriteString(server, "part")
				err = errors.Join(err, write)
			}
			err = errors.Join(err, held.release())
			_, last := io.WriteString(server, "last")
			sent <- errors.Join(err, last)
		}()
		c := newConn(near)
		if err := c.secure(t.Context(), &tls.Config{InsecureSkipVerify: true}); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 4)
		for range reads {
			if _, err := io.ReadFull(c, buf); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.dry(); got != want {
			t.Errorf("after %d of 2 parts: dry %v", reads, got)
		}
		if want {
			if _, err := io.ReadFull(c, buf); err != nil || string(buf) != "last" {
				t.Errorf("after the question: %q, %v", buf, err)
			}
		}
		_ = near.Close()
		if err := <-sent; err != nil && want {
			t.Error(err)
		}
	}
}
