package edge

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/posternhq/postern/dataplane/listen"
	"github.com/posternhq/postern/dataplane/vpce"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// hungServer calls arrived for each request, and responds to none. It closes left when its first client has left.
func hungServer(t *testing.T, arrived func()) (url string, left <-chan struct{}) {
	gone, leave := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		defer leave()
		// The server notices a closed connection only after it has read the body.
		_, _ = io.Copy(io.Discard, r.Body)
		arrived()
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	return server.URL, gone.Done()
}

func withErrorLog(w *world) *world {
	w.stages[0].MethodSettings = map[string]*apigatewayv1.MethodSetting{"*/*": {LoggingLevel: new("ERROR")}}
	return w
}

// checkUnanswered serves a request that must be aborted, counted with 499, and logged with what it waited for.
func checkUnanswered(t *testing.T, e *Edge, r *http.Request, awaited string) {
	t.Helper()
	defer func() {
		if recover() != http.ErrAbortHandler || testutil.ToFloat64(e.metrics.requests.WithLabelValues("499")) != 1 {
			t.Error("the request was not aborted, or not counted with 499")
		}
		logged := e.ReadLogs(&edgev1.LogQuery{ApiId: privateAPI, Stage: "prod"}).String()
		if !strings.Contains(logged, "the client closed the connection before the "+awaited) {
			t.Errorf("the log does not say that the client waited for the %s: %s", awaited, logged)
		}
	}()
	e.ServeHTTP(httptest.NewRecorder(), r)
}

func TestCallWithoutAResponseIsNoSuccess(t *testing.T) {
	for _, kind := range []string{"proxy", "stream", "template", "function"} {
		t.Run(kind, func(t *testing.T) {
			ctx, leave := context.WithCancel(listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA }))
			url, _ := hungServer(t, leave)
			w, _ := bodyWorld(url)
			r := httptest.NewRequestWithContext(ctx, "POST", "https://"+privateHost+"/prod/"+kind, strings.NewReader("{}"))
			checkUnanswered(t, withErrorLog(w).edge(t), r, "integration")
		})
	}
}

func TestBusyAuthorizerStopsWithItsClient(t *testing.T) {
	for name, ttl := range map[string]int32{"uncached": 0, "cached": 300} {
		t.Run(name, func(t *testing.T) {
			ctx, leave := context.WithCancel(listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA }))
			url, left := hungServer(t, leave)
			e := guarded(withErrorLog(newWorld()), url, &apigatewayv1.Authorizer{
				Type:                         new("TOKEN"),
				IdentitySource:               new("method.request.header.Authorization"),
				AuthorizerResultTtlInSeconds: &ttl,
			}).edge(t)
			for range usualProcesses {
				e.shared.authorizerCalls.begin(ctx, pets)
			}
			r := httptest.NewRequestWithContext(ctx, "GET", "https://"+privateHost+"/prod/pets", nil)
			r.Header.Set("Authorization", "token")
			e.cfg.OnCall = func(Call) { t.Error("the call has run until its timeout") }
			checkUnanswered(t, e, r, "authorizer")
			<-left
		})
	}
}

func TestSlowUploadGets408(t *testing.T) {
	w, bob := bodyWorld("http://127.0.0.1:1")
	e := w.edge(t)
	for _, kind := range bodyKinds {
		r := httptest.NewRequestWithContext(t.Context(), "POST", "https://"+privateHost+"/prod/"+kind, strings.NewReader("{}"))
		if kind == "signed" {
			bob.sign(t, r, "{}")
		}
		r = received(t, r)
		r.Body = io.NopCloser(iotest.ErrReader(os.ErrDeadlineExceeded))
		if got := serveFrom(e, viaA, r); got.Code != http.StatusRequestTimeout || got.Header().Get("Connection") != "close" {
			t.Errorf("%s: got %d with the Connection %q, want 408 and close", kind, got.Code, got.Header().Get("Connection"))
		}
	}
}
