package balancer

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/test/poll"
)

// request sends a request on a new connection, which stays open.
func (l *lab) request(path string) *bufio.Reader {
	conn, err := net.Dial("tcp", strings.TrimPrefix(l.url, "http://"))
	if err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: shop.example\r\n\r\n", path)
	return bufio.NewReader(conn)
}

func readBody(in *bufio.Reader) string {
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// The drain timeout is an hour, so the test ends only if the server closes the idle connections.
func TestStopFinishesRequestsAndClosesIdleConnections(t *testing.T) {
	for _, protocol := range []string{loadbalancer.HTTP, loadbalancer.TCP} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			arrived := make(chan struct{})
			released := make(chan struct{})
			l := newLab(t, protocol, serveTarget(t, "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/stream" {
					w.(http.Flusher).Flush()
				}
				if r.URL.Path == "/stream" || r.URL.Path == "/slow" {
					arrived <- struct{}{}
					<-released
				}
				fmt.Fprint(w, "done")
			}))
			l.awaitHealth("healthy")
			idle := l.request("/")
			if got := readBody(idle); got != "done" {
				t.Fatalf("the first request: got %q, want done", got)
			}
			inFlight := map[string]*bufio.Reader{"slow": l.request("/slow"), "stream": l.request("/stream")}
			for range inFlight {
				<-arrived
			}

			l.mu.Lock()
			l.cfg.DrainTimeout = time.Hour
			l.mu.Unlock()
			l.stopServer()
			if _, err := idle.ReadByte(); err != io.EOF {
				t.Errorf("the idle connection: got %v, want it to be closed", err)
			}
			poll.Until(t, "the listener is closed", func() bool { return strings.Contains(l.get(t.Context()), "refused") })
			// A server that mistook the other connections for idle would close them in this time.
			time.Sleep(partTime)
			close(released)
			for name, in := range inFlight {
				if got := readBody(in); got != "done" {
					t.Errorf("the %s request: got %q, want done", name, got)
				}
			}
			<-l.ended
		})
	}
}

// scriptedTarget returns one string from each Read.
type scriptedTarget struct {
	net.Conn
	next string
}

func (s *scriptedTarget) Read(p []byte) (int, error)  { return copy(p, s.next), nil }
func (s *scriptedTarget) Write(p []byte) (int, error) { return len(p), nil }

func TestCompleteResponses(t *testing.T) {
	const (
		sized   = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n"
		chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
	)
	for _, c := range []struct {
		name  string
		reads []string
		want  bool
	}{
		{"no response", nil, false},
		{"whole body", []string{sized[:9], sized[9:], "do", "ne"}, true},
		{"part of the body", []string{sized, "do"}, false},
		{"no content", []string{"HTTP/1.1 204 No Content\r\n\r\n"}, true},
		{"last chunk", []string{chunked, "4\r\ndone\r\n0", "\r\n\r\n"}, true},
		{"paused stream", []string{chunked, "4\r\ndone\r\n"}, false},
		{"body until the end of the connection", []string{"HTTP/1.1 200 OK\r\n\r\n"}, false},
		{"interim response", []string{"HTTP/1.1 100 Continue\r\n\r\n"}, false},
		{"WebSocket", []string{"HTTP/1.1 101 Switching Protocols\r\n\r\n"}, false},
		{"TLS session ticket", []string{"\x17\x03\x03\x00\x04\r\n\r\n"}, false},
	} {
		target := &scriptedTarget{}
		conn := &idleConn{Conn: target}
		for _, target.next = range c.reads {
			_, _ = conn.Read(make([]byte, 100))
		}
		if got := conn.hasCompleteResponse(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
		if _, _ = conn.Write([]byte("GET")); conn.hasCompleteResponse() {
			t.Errorf("%s: the next request counts as answered, want it to be in flight", c.name)
		}
	}
}
