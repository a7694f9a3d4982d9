package edge

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/integration"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/crashing"
	"github.com/posternhq/postern/test/poll"
)

// proxied adds /proxy/{proxy+}, an HTTP_PROXY to a backend, and /mapped, an HTTP
// integration to its /mapped.
func proxied(w *world, backend string) *world {
	w.stages[0].Routes = append(w.stages[0].Routes,
		&edgev1.Route{ResourceId: "res100", Path: "/proxy/{proxy+}", HttpMethod: "ANY", Method: &apigatewayv1.Method{
			MethodIntegration: &apigatewayv1.Integration{
				Type: proto.String("HTTP_PROXY"), HttpMethod: proto.String("ANY"), Uri: proto.String(backend + "/{proxy}"),
				RequestParameters: &awsv1.StringMap{Entries: map[string]string{"integration.request.path.proxy": "method.request.path.proxy"}},
			}}},
		&edgev1.Route{ResourceId: "res101", Path: "/mapped", HttpMethod: "GET", Method: &apigatewayv1.Method{
			MethodIntegration: &apigatewayv1.Integration{
				Type: proto.String("HTTP"), HttpMethod: proto.String("GET"), Uri: proto.String(backend + "/mapped"),
				IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {StatusCode: proto.String("200")}},
			}}})
	return w
}

// TestProxied follows requests from the client's TLS connection to the backend and back. The gateway sends
// its own response if the backend sends none.
func TestProxied(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/abort"):
			panic(http.ErrAbortHandler)
		case strings.HasPrefix(r.URL.Path, "/torn"):
			w.Header().Set("Content-Length", "1000000")
			_, _ = w.Write(make([]byte, 100000))
			panic(http.ErrAbortHandler)
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		w.Header().Set("X-Path", r.RequestURI)
		w.Header().Set("X-Amzn-Requestid", "backend's")
		_, _ = w.Write(body)
	}))
	defer backend.Close()
	r := start(t, proxied(newWorld(), backend.URL), nil)

	c := privateCall()
	c.method, c.path, c.body = "POST", "/prod/proxy/a%2Fb//c?q=1", strings.Repeat("x", 100<<10)
	res := r.must(c)
	if res.status != 200 || res.body != c.body || res.header.Get("X-Path") != "/a%2Fb//c?q=1" {
		t.Errorf("got %d, %d bytes, path %s", res.status, len(res.body), res.header.Get("X-Path"))
	}
	if id := res.header.Get("x-amzn-RequestId"); id == "backend's" || id == "" || len(res.header.Values("x-amzn-RequestId")) != 1 {
		t.Errorf("request id is %q", res.header.Values("x-amzn-RequestId"))
	}
	if res.header.Get("X-Amzn-Trace-Id") != "" {
		t.Error("HTTP_PROXY answers carry X-Amzn-Trace-Id")
	}

	c = privateCall()
	c.path = "/prod/mapped"
	if res := r.must(c); res.status != 200 || !strings.HasPrefix(res.header.Get("X-Amzn-Trace-Id"), "Root=1-") || res.header.Get("X-Path") != "" {
		t.Errorf("HTTP: got %d %v", res.status, res.header)
	}

	c.path = "/prod/proxy/abort"
	if res := r.must(c); res.status != 504 || res.body != refusals[backendNetwork].body || res.header.Get("x-amzn-ErrorType") != "InternalServerErrorException" {
		t.Errorf("aborted: got %d %s", res.status, res.body)
	}
	c.path = "/prod/proxy/torn"
	if res := r.must(c); res.status != 504 {
		t.Errorf("a torn response got %d with %d bytes, want 504", res.status, len(res.body))
	}
}

// A POST that the backend may have processed is not retried. The client gets a 504, and the edge logs the
// reason at its default log level.
func TestBackendThatBreaksAPost(t *testing.T) {
	var received atomic.Int32
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if received.Add(1) > 1 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer backend.Close()
	log := &lockedBuffer{}
	r := start(t, proxied(newWorld(), backend.URL), func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	c := privateCall()
	c.method, c.path, c.body = "POST", "/prod/proxy/x", "order"
	if res := r.must(c); res.status != 200 {
		t.Fatalf("got %d %s", res.status, res.body)
	}
	if res := r.must(c); res.status != 504 || res.body != `{"message": "Network error communicating with endpoint"}` {
		t.Errorf("got %d %s", res.status, res.body)
	}
	if n := received.Load(); n != 2 {
		t.Errorf("the backend received %d requests, want each of the two once", n)
	}
	poll.Until(t, "the failure is logged", func() bool {
		text := log.String()
		return strings.Contains(text, "level=WARN") && strings.Contains(text, "the request was not sent again, because the backend may have processed it")
	})
}

// A body of unknown length is refused at the limit, and no part of it reaches the backend.
func TestChunkedBodyOverTheLimit(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != integration.MaxBody {
			t.Errorf("the backend got a body with the length %d", r.ContentLength)
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer backend.Close()
	r := start(t, proxied(newWorld(), backend.URL), nil)
	client := r.client(clientA, eniA)
	for size, want := range map[int]int{integration.MaxBody: 200, integration.MaxBody + 1: 413} {
		body := struct{ io.Reader }{bytes.NewReader(make([]byte, size))} // hides its length
		res, err := client.Post("https://"+privateHost+"/prod/proxy/x", "application/octet-stream", body)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != want {
			t.Errorf("%d bytes: got %d %s", size, res.StatusCode, text)
		}
	}
}

// The reason why a method can't be called is logged at the default level, but
// calls can't flood the log.
func TestReasonIsLoggedOnce(t *testing.T) {
	w := newWorld()
	w.route(0, "GET", "/pets").Method.MethodIntegration.RequestTemplates = nullable(`{"statusCode": $input.params('s')}`)
	var log lockedBuffer
	r := start(t, w, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	for range 3 {
		if res := r.must(privateCall()); res.status != 500 {
			t.Errorf("got %d", res.status)
		}
	}
	if n := strings.Count(log.String(), "no integer statusCode"); n != 1 {
		t.Errorf("the reason is logged %d times:\n%s", n, log.String())
	}
}

// lockedBuffer is a log that can be read while it is written.
type lockedBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// BenchmarkProxied compares HTTP_PROXY with a direct call of the backend.
func BenchmarkProxied(b *testing.B) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"hello":"world"}`)
	}))
	defer backend.Close()
	r := start(b, proxied(newWorld(), backend.URL), quiet)
	client := r.client(clientA, eniA)
	b.SetParallelism(8)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			res, err := client.Get("https://" + privateHost + "/prod/proxy/x")
			if err != nil {
				b.Error(err)
				return
			}
			_, _ = io.Copy(io.Discard, res.Body)
			res.Body.Close()
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "req/s")
}

func TestCrashingHandlerRunsOnce(t *testing.T) {
	backend := crashing.NewBackend(t)
	r := start(t, proxied(newWorld(), backend.URL), quiet)
	client := r.client(clientA, eniA)
	defer client.CloseIdleConnections()
	backend.Check(t, client.Transport, strings.TrimSuffix(proxyURL, "/"))
}
