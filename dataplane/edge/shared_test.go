package edge

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/listen"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/test/poll"
)

// One API's backend hangs until the API has used up its share of a resource.
func TestHungAPILeavesRoomForOthers(t *testing.T) {
	const room = 32
	for _, c := range []struct {
		resource       string
		maxConnections int
		version        int
	}{
		{"connections", room, 1},
		{"open_files", 0, 1},
		{"open_files", 0, 2},
	} {
		t.Run(fmt.Sprint(c.resource, " with HTTP ", c.version), func(t *testing.T) {
			results := make(chan string, 10*room)
			hang, recoverBackend := context.WithCancel(t.Context())
			defer recoverBackend()
			backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Amzn-Apigateway-Api-Id") == publicAPI && hang.Err() == nil {
					results <- "waits"
					<-hang.Done()
				}
			}))
			t.Cleanup(backend.Close)
			var log lockedBuffer
			l := newBodyLab(t, backend.URL, spool.Config{}, func(cfg *Config) {
				cfg.MaxConnections = c.maxConnections
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
			if c.resource == "open_files" {
				earlier := fairshare.Files.Claim(publicAPI)
				defer earlier.Release()
				if err := earlier.Take((fairshare.Files.Size-fairshare.Files.Used())*16/17 - 2*room - 4); err != nil {
					t.Fatal(err)
				}
			}
			post := func() { results <- l.post(upload{kind: "proxy", version: c.version}, "x") }
			waiting, result := -1, "waits"
			for ; result == "waits" && waiting < 5*room; waiting++ {
				go post()
				result = <-results
			}
			if waiting < room || !strings.HasPrefix(result, "503") {
				t.Fatalf("got %q after %d calls, want 503 after at least %d", result, waiting, room)
			}
			if l.gauge("postern_edge_shed_total", c.resource) != 1 || !strings.Contains(log.String(), "holder="+publicAPI) {
				t.Errorf("the metric or this log lacks the refusal:\n%s", log.String())
			}
			other := privateCall()
			other.method = "POST"
			other.path = "/prod/proxy"
			if res := l.must(other); res.status != 200 {
				t.Errorf("another API responds with %d %s", res.status, res.body)
			}
			recoverBackend()
			for range waiting {
				if got := <-results; got != "200 " {
					t.Errorf("a waiting call got %q", got)
				}
			}
			poll.Until(t, "the API works again", func() bool {
				post()
				return <-results == "200 "
			})
		})
	}
}

func TestFilesOfACall(t *testing.T) {
	for name, c := range map[string]struct {
		integration *mapping.Integration
		authorizer  *authorizer.Plan
		want        int64
	}{
		"a mock":                      {&mapping.Integration{Type: mapping.Mock}, nil, 0},
		"a mock behind an authorizer": {&mapping.Integration{Type: mapping.Mock}, &authorizer.Plan{}, 1},
		"a backend":                   {&mapping.Integration{Type: mapping.HTTPProxy}, nil, 1},
		"a VPC link":                  {&mapping.Integration{Type: mapping.HTTPProxy, Link: "link1"}, nil, 3},
	} {
		if got := socketsOf(&compile.Method{Integration: c.integration, Authorizer: c.authorizer}); got != c.want {
			t.Errorf("%s takes %d files, want %d", name, got, c.want)
		}
	}
}

// useUpFiles takes an API's whole share of the process's files, so the test must not be parallel.
func useUpFiles(t *testing.T, api string) {
	// The second holder shrinks that share, so that it stays exceeded while the connections of earlier tests close.
	for _, holder := range []string{api, "another API"} {
		claim := fairshare.Files.Claim(holder)
		t.Cleanup(claim.Release)
		var shortage error
		for shortage == nil {
			shortage = claim.Take(1)
		}
	}
}

func TestRefusedUploadCannotKeepItsConnection(t *testing.T) {
	l := newBodyLab(t, "http://127.0.0.1:1", spool.Config{})
	conn, err := tls.Dial("tcp", l.cfg.PublicAddr, &tls.Config{RootCAs: l.pool, ServerName: publicHost})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	useUpFiles(t, publicAPI)
	fmt.Fprintf(conn, "POST /prod/proxy HTTP/1.1\r\nHost: %s\r\nContent-Length: 9000000\r\n\r\n", publicHost)
	poll.WithBackoff(t, "the edge ends an upload that trickles", func() bool {
		_, err := conn.Write([]byte("x"))
		return err != nil
	})
	if got := l.gauge("postern_edge_shed_total", "open_files"); got != 1 {
		t.Errorf("the edge counts %v refusals, want 1", got)
	}
}

// A refused client frees its file, unless other requests may share its connection.
func TestLackOfFilesClosesOnlyHTTP1(t *testing.T) {
	w, _ := bodyWorld("http://127.0.0.1:1")
	e := w.edge(t)
	useUpFiles(t, privateAPI)
	for version, want := range map[int]string{1: "close", 2: ""} {
		ctx := listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA })
		r := httptest.NewRequestWithContext(ctx, "POST", "https://"+privateHost+"/prod/proxy", nil)
		r.ProtoMajor = version
		response := httptest.NewRecorder()
		e.ServeHTTP(response, r)
		if got := response.Header().Get("Connection"); response.Code != 503 || got != want {
			t.Errorf("HTTP/%d: got %d with the Connection %q, want 503 with %q", version, response.Code, got, want)
		}
	}
}

func TestNoWorkForAClientThatHasLeft(t *testing.T) {
	w, _ := bodyWorld("http://127.0.0.1:1")
	e := w.edge(t)
	e.shared.work = fairshare.NewQueue(1)
	ticket := e.shared.work.Ticket(privateAPI)
	turn, _ := ticket.Begin(t.Context(), 1<<20)
	defer turn.End()
	// If these requests did not wait for a turn, they would get a response at once.
	for kind, coding := range map[string]encoding{"model": "", "template": "", "function": "", "proxy": encodingGzip} {
		t.Run(kind, func(t *testing.T) {
			ctx, leave := context.WithCancel(listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA }))
			defer time.AfterFunc(100*time.Millisecond, leave).Stop()
			body := strings.NewReader(encodeBody(coding, jsonString(100_000)))
			r := httptest.NewRequestWithContext(ctx, "POST", "https://"+privateHost+"/prod/"+kind, body)
			r.Header.Set("Content-Encoding", string(coding))
			response := httptest.NewRecorder()
			defer func() {
				if recover() != http.ErrAbortHandler || e.cfg.Backends.Requests().MemoryUsed() != 0 {
					t.Errorf("got %d %s, want an aborted request that holds no memory", response.Code, response.Body)
				}
			}()
			e.ServeHTTP(response, r)
		})
	}
}
