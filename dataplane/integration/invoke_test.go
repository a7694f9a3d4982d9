package integration

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// Only the refusal of a call that must not wait leads to a second call, and that refusal never shows in the logs.
func TestSecondCallForTheCache(t *testing.T) {
	for _, c := range []struct {
		isBusy        bool
		calls, status int
	}{
		{isBusy: true, calls: 2, status: 0},
		{isBusy: false, calls: 1, status: http.StatusTooManyRequests},
	} {
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			calls.Add(1)
			if r.Header.Get(lambda.MustNotWaitHeader) == "" {
				// A partial response keeps the transport from repeating the call.
				conn, _, _ := http.NewResponseController(w).Hijack()
				_, _ = io.WriteString(conn, "broken")
				_ = conn.Close()
				return
			}
			if c.isBusy {
				w.Header().Set(lambda.MustNotWaitHeader, "true")
			}
			w.WriteHeader(http.StatusTooManyRequests)
		}))
		t.Cleanup(server.Close)
		p, in := proxyTo(t, server.URL)
		f := Function{Endpoints: lambda.CompileEndpoints(map[string]string{"*": server.URL}), Trace: &Trace{}}
		_, _, err := p.InvokeForCache(t.Context(), in.Timeout, f, lambda.Call{ARN: "arn:aws:lambda:us-west-2:123456789012:function:a"})
		if int(calls.Load()) != c.calls || f.Trace.Status != c.status {
			t.Errorf("%+v: got %d calls, the status %d and %v", c, calls.Load(), f.Trace.Status, err)
		}
	}
}
