package http1

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/test/poll"
)

// both runs a handler on net/http alone, and on a Server with net/http behind it.
type both struct {
	alone, mixed *httptest.Server
	server       *Server
	odd          atomic.Int32 // connections that went to net/http
}

// between is the listener of the fallback net/http server. It accepts the connections that a Server hands
// back.
type between struct {
	net.Listener
	rest chan net.Conn
}

func (l between) Accept() (net.Conn, error) {
	if conn, open := <-l.rest; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// run passes all connections to the Server first.
func (b *both) run(l between) {
	defer close(l.rest)
	var serving sync.WaitGroup
	defer serving.Wait()
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return
		}
		serving.Go(func() {
			secured := conn.(*tls.Conn)
			if secured.Handshake() != nil {
				return
			}
			if rest := b.server.Serve(context.Background(), secured); rest != nil {
				b.odd.Add(1)
				l.rest <- rest
			}
		})
	}
}

func serve(t testing.TB, h http.HandlerFunc) *both {
	t.Helper()
	quiet := log.New(io.Discard, "", 0)
	b := &both{server: &Server{
		Handler: h, ErrorLog: quiet,
		HeaderTimeout: time.Minute, ReadTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Minute,
	}}
	b.alone, b.mixed = httptest.NewUnstartedServer(h), httptest.NewUnstartedServer(h)
	b.alone.Config.ErrorLog, b.mixed.Config.ErrorLog = quiet, quiet
	b.mixed.Config.ConnContext, b.mixed.Config.ConnState = ConnContext, ConnState
	b.alone.StartTLS()
	l := between{tls.NewListener(b.mixed.Listener, b.alone.TLS), make(chan net.Conn)}
	b.mixed.Listener = l
	b.mixed.Start()
	go b.run(l)
	t.Cleanup(func() {
		b.server.Close()
		for _, s := range []*httptest.Server{b.alone, b.mixed} {
			s.CloseClientConnections()
			s.Close()
		}
	})
	return b
}

// sessions caches TLS sessions to avoid most full handshakes.
var sessions = tls.NewLRUClientSessionCache(0)

func dial(t *testing.T, s *httptest.Server) *tls.Conn {
	t.Helper()
	conn, err := tls.Dial("tcp", s.Listener.Addr().String(), &tls.Config{InsecureSkipVerify: true, ServerName: "example.com", ClientSessionCache: sessions})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	return conn
}

// exchange sends bytes and returns the responses, until the connection ends or the given number of
// responses has arrived.
func exchange(t *testing.T, s *httptest.Server, sent string, methods ...string) (answers []string) {
	t.Helper()
	conn := dial(t, s)
	// The write fails if the server closes the connection first.
	_, _ = io.WriteString(conn, sent)
	in := bufio.NewReader(conn)
	for _, method := range methods {
		res, err := http.ReadResponse(in, &http.Request{Method: method})
		if err != nil {
			return append(answers, "end")
		}
		body, err := io.ReadAll(res.Body)
		res.Header.Del("Date")
		answers = append(answers, fmt.Sprintf("%s %v length %d %v close %t %q %v", res.Status, res.Header, res.ContentLength, res.TransferEncoding, res.Close, body, err))
	}
	return answers
}

// A handler produces the same response as with net/http, byte for byte, except for the order of the
// headers.
func TestAnswersOfNetHTTP(t *testing.T) {
	long := strings.Repeat("0123456789", 5000)
	set := func(w http.ResponseWriter, pairs ...string) {
		for i := 0; i < len(pairs); i += 2 {
			w.Header()[pairs[i]] = append(w.Header()[pairs[i]], pairs[i+1])
		}
	}
	handlers := map[string]http.HandlerFunc{
		"nothing": func(http.ResponseWriter, *http.Request) {},
		"text":    func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") },
		"parts":   func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>"); fmt.Fprint(w, "hello") },
		"long":    func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "x"); fmt.Fprint(w, long) },
		"no type": func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Type"] = nil
			fmt.Fprint(w, "hello")
		},
		"coded": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Encoding", "gzip")
			fmt.Fprint(w, "hello")
		},
		"announced": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Length", "5")
			fmt.Fprint(w, "hello")
		},
		"announced, long": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Length", "50000", "Content-Type", "x/y")
			fmt.Fprint(w, long)
		},
		"too short": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Length", "6")
			fmt.Fprint(w, "hello")
		},
		"empty, announced": func(w http.ResponseWriter, _ *http.Request) { set(w, "Content-Length", "0"); w.WriteHeader(404) },
		"too long": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Length", "5")
			fmt.Fprint(w, "hello")
			if _, err := io.WriteString(w, "!"); !errors.Is(err, http.ErrContentLength) {
				t.Errorf("too long: %v", err)
			}
		},
		"204": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Length", "5")
			w.WriteHeader(204)
			if _, err := io.WriteString(w, "hello"); !errors.Is(err, http.ErrBodyNotAllowed) {
				t.Errorf("writing a body after 204: error = %v, want ErrBodyNotAllowed", err)
			}
		},
		"304": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Content-Type", "x/y", "Etag", "1")
			w.WriteHeader(304)
		},
		"hints": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Link", "x")
			w.WriteHeader(103)
			w.WriteHeader(201)
		},
		"odd":    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(599) },
		"twice":  func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(400); w.WriteHeader(500) },
		"closes": func(w http.ResponseWriter, _ *http.Request) { set(w, "Connection", "close"); fmt.Fprint(w, "bye") },
		"keeps": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "Connection", "keep-alive")
			fmt.Fprint(w, "hello")
		},
		"headers": func(w http.ResponseWriter, _ *http.Request) {
			set(w, "x-lower", "1", "X-Many", "1", "X-Many", "2", "X-Break", "a\r\nX-Evil: 1", "X Bad", "1", "X-Trim", " x ", "X-Empty", "", "Date", "today")
			w.WriteHeader(200)
			set(w, "X-Late", "1")
		},
		"aborts": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"fails":  func(http.ResponseWriter, *http.Request) { panic("oh") },
		"echo": func(w http.ResponseWriter, r *http.Request) {
			b, err := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %v", b, err)
		},
		"reads little": func(w http.ResponseWriter, r *http.Request) {
			b := make([]byte, 2)
			_, err := io.ReadFull(r.Body, b)
			fmt.Fprint(w, string(b), err)
		},
		"closes body": func(w http.ResponseWriter, r *http.Request) {
			r.Body.Close()
			_, err := r.Body.Read(make([]byte, 1))
			fmt.Fprint(w, err)
		},
		"request": func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Method, r.URL, r.Proto, r.Host, r.Header, r.ContentLength, r.Close, r.RequestURI, r.TLS.Version, r.TLS.HandshakeComplete, r.RemoteAddr != "")
		},
	}
	requests := map[string]string{
		"GET":             "GET /a?b=c HTTP/1.1\r\n" + host + "\r\n",
		"HEAD":            "HEAD / HTTP/1.1\r\n" + host + "\r\n",
		"GET and closes":  "GET / HTTP/1.1\r\n" + host + "Connection: close\r\n\r\n",
		"POST":            "POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\n\r\nhello",
		"POST, long":      "POST / HTTP/1.1\r\n" + host + "Content-Length: 50000\r\n\r\n" + long,
		"POST and a line": "POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\n\r\nhello\r\n",
	}
	for name, h := range handlers {
		b := serve(t, h)
		for kind, request := range requests {
			method, _, _ := strings.Cut(request, " ")
			sent := request + request + "GET /last HTTP/1.1\r\n" + host + "\r\n"
			got, want := exchange(t, b.mixed, sent, method, method, "GET"), exchange(t, b.alone, sent, method, method, "GET")
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s:\ngot  %.700q\nwant %.700q", name, kind, got, want)
			}
		}
		if n := b.odd.Load(); n != 0 {
			t.Errorf("%s: %d connections went to net/http", name, n)
		}
	}
}

// An aborted response does not look complete, however much of it was written.
func TestBrokenAnswers(t *testing.T) {
	for _, length := range []int{1, 3000, 100000} {
		b := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/announced" {
				w.Header()["Content-Length"] = []string{strconv.Itoa(length)}
			}
			_, _ = w.Write(make([]byte, length))
			panic(http.ErrAbortHandler)
		})
		for _, path := range []string{"/", "/announced"} {
			got := exchange(t, b.mixed, "GET "+path+" HTTP/1.1\r\n"+host+"\r\n", "GET", "GET")
			if got[len(got)-1] != "end" || len(got) > 1 && !strings.Contains(got[0], io.ErrUnexpectedEOF.Error()) {
				t.Errorf("%d bytes of %s: %.300s", length, path, got)
			}
		}
	}
}

// All other requests get net/http's response, even after plain requests.
func TestOddRequests(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		fmt.Fprint(w, r.Method, r.URL, r.Host, r.Header, r.TransferEncoding, string(body), err, r.TLS != nil)
	})
	first := "GET /first HTTP/1.1\r\n" + host + "\r\n"
	huge := "GET / HTTP/1.1\r\n" + host + "X: " + strings.Repeat("x", 20<<10) + "\r\n\r\n"
	for _, head := range append(oddHeads, huge) {
		if strings.Contains(head, "262145") {
			// This request's body never arrives.
			continue
		}
		for _, sent := range []string{head, first + head, first + head + first} {
			conns := b.odd.Load()
			got, want := exchange(t, b.mixed, sent+first, "GET", "GET"), exchange(t, b.alone, sent+first, "GET", "GET")
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%.300q:\ngot  %.500q\nwant %.500q", sent, got, want)
			}
			if strings.HasPrefix(sent, head) && b.odd.Load() == conns {
				t.Errorf("%.300q did not go to net/http", sent)
			}
		}
	}
}

// A slow handler is notified when its client disconnects, but not when the client sends the next request in
// the meantime.
func TestClientThatLeaves(t *testing.T) {
	began, ended := make(chan struct{}, 1), make(chan error, 1)
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/fast" {
			return
		}
		if r.URL.Path != "/unread" {
			_, _ = io.Copy(io.Discard, r.Body)
		}
		began <- struct{}{}
		<-r.Context().Done()
		ended <- r.Context().Err()
	})
	const rest = " HTTP/1.1\r\n" + host + "Content-Length: 5\r\n\r\nhello"
	requests := []string{"GET / HTTP/1.1\r\n" + host + "\r\n", "POST /" + rest}
	if runtime.GOOS == "linux" {
		requests = append(requests, "POST /unread"+rest)
	}
	for _, request := range requests {
		conn := dial(t, b.mixed)
		if _, err := io.WriteString(conn, "GET /fast HTTP/1.1\r\n"+host+"\r\n"+request); err != nil {
			t.Fatal(err)
		}
		<-began
		conn.Close()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}

// A connection that was watched can be used again.
func TestSlowRequests(t *testing.T) {
	b := serve(t, nil)
	b.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		poll.Until(t, "the connection is watched", func() bool {
			b.server.mu.Lock()
			defer b.server.mu.Unlock()
			for c := range b.server.conns {
				c.mu.Lock()
				defer c.mu.Unlock()
				return c.watched != nil
			}
			return false
		})
		fmt.Fprint(w, r.URL, r.Context().Err())
	})
	conn := dial(t, b.mixed)
	in := bufio.NewReader(conn)
	for n := range 3 {
		if _, err := fmt.Fprintf(conn, "GET /%d HTTP/1.1\r\n%s\r\n", n, host); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := io.ReadAll(res.Body); string(body) != fmt.Sprintf("/%d <nil>", n) {
			t.Errorf("got %s", body)
		}
	}
}

// Shutdown closes idle connections and waits for active connections.
func TestShutdown(t *testing.T) {
	began, release := make(chan struct{}), make(chan struct{})
	b := serve(t, nil)
	b.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(began)
			<-release
		}
	})
	var group [2]chan net.Conn
	var clients [2]*tls.Conn
	for i, path := range []string{"/", "/slow"} {
		ours, theirs := net.Pipe()
		clients[i] = tls.Client(theirs, &tls.Config{InsecureSkipVerify: true})
		secured := tls.Server(ours, b.alone.TLS)
		group[i] = make(chan net.Conn, 1)
		go func() {
			if err := secured.Handshake(); err != nil {
				t.Error(err)
			}
			group[i] <- b.server.Serve(context.Background(), secured)
		}()
		if _, err := io.WriteString(clients[i], "GET "+path+" HTTP/1.1\r\n"+host+"\r\n"); err != nil {
			t.Fatal(err)
		}
		if path == "/" {
			if _, err := http.ReadResponse(bufio.NewReader(clients[i]), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	<-began
	down := make(chan error, 1)
	go func() { down <- b.server.Shutdown(context.Background()) }()
	if _, err := clients[0].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("idle: %v", err)
	}
	<-group[0]
	select {
	case err := <-down:
		t.Errorf("Shutdown did not wait: %v", err)
	default:
	}
	close(release)
	in := bufio.NewReader(clients[1])
	if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != 200 {
		t.Errorf("got the response %v and the error %v, want status 200", res, err)
	}
	if _, err := in.ReadByte(); err != io.EOF {
		t.Errorf("after its answer: %v", err)
	}
	if err := <-down; err != nil {
		t.Error(err)
	}
	<-group[1]
}

// The server does not wait indefinitely for a client that starts a request and never finishes it.
func TestTimeouts(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		fmt.Fprint(w, timedOut(err))
	})
	b.server.HeaderTimeout, b.server.ReadTimeout = 50*time.Millisecond, 50*time.Millisecond
	for _, sent := range []string{"", "GET / HT"} {
		if got := exchange(t, b.mixed, sent, "GET"); got[0] != "end" {
			t.Errorf("after sending %q: got %s, want the connection closed", sent, got)
		}
	}
	var got []string
	poll.Until(t, "the header arrives within its timeout", func() bool {
		got = exchange(t, b.mixed, "POST / HTTP/1.1\r\n"+host+"Content-Length: 5\r\n\r\nhe", "POST", "GET")
		return got[0] != "end"
	})
	if !strings.Contains(got[0], `"true"`) || got[1] != "end" {
		t.Errorf("half a body: %s", got)
	}
}

// The requests of a connection share their header maps, but none of the maps' content.
func TestHeadersDoNotOutliveTheirRequest(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			r.Header.Set("X-Added", "1")
			w.Header().Set("Set-Cookie", "secret")
		}
		fmt.Fprint(w, r.Header)
	})
	sent := "GET /first HTTP/1.1\r\n" + host + "Authorization: secret\r\n\r\nGET /second HTTP/1.1\r\n" + host + "\r\n"
	got := exchange(t, b.mixed, sent, "GET", "GET")
	if want := exchange(t, b.alone, sent, "GET", "GET"); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
