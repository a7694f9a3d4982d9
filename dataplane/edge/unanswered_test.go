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

// checkUnanswered serves a request that must be aborted, and must be counted with 499.
func checkUnanswered(t *testing.T, e *Edge, r *http.Request) {
	t.Helper()
	defer func() {
		if recover() != http.ErrAbortHandler || testutil.ToFloat64(e.metrics.requests.WithLabelValues("499")) != 1 {
			t.Error("the request was not aborted, or not counted with 499")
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
			checkUnanswered(t, w.edge(t), httptest.NewRequestWithContext(ctx, "POST", "https://"+privateHost+"/prod/"+kind, strings.NewReader("{}")))
		})
	}
}

func TestAuthorizerStopsWithItsClient(t *testing.T) {
	for name, ttl := range map[string]int32{"uncached": 0, "cached, beside another abandoned call": 300} {
		t.Run(name, func(t *testing.T) {
			ctx, leave := context.WithCancel(listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA }))
			url, left := hungServer(t, leave)
			e := guarded(newWorld(), url, &apigatewayv1.Authorizer{
				Type:                         new("TOKEN"),
				IdentitySource:               new("method.request.header.Authorization"),
				AuthorizerResultTtlInSeconds: &ttl,
			}).edge(t)
			e.shared.orphan <- struct{}{}
			r := httptest.NewRequestWithContext(ctx, "GET", "https://"+privateHost+"/prod/pets", nil)
			r.Header.Set("Authorization", "token")
			e.cfg.OnCall = func(Call) { t.Error("the call has run until its timeout") }
			checkUnanswered(t, e, r)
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
