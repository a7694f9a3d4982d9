package forward

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

// repeatPatience limits how long a client waits for a repeated request.
const repeatPatience = 5 * time.Second

// Repeat sends a request that Postern has served to the server of another service, too, and
// waits for the answer without reporting it: that server may know already what it is told, or
// not care. It does nothing if the service has no target.
func (f *Forwarder) Repeat(r *http.Request, body []byte, service string) {
	if !f.Has(service) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), repeatPatience)
	defer cancel()
	again := r.Clone(ctx)
	again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	_ = f.Serve(unread{}, again, service) // which logs a failure
}

// unread is a response that nobody reads.
type unread struct{}

func (unread) Header() http.Header         { return http.Header{} }
func (unread) Write(b []byte) (int, error) { return len(b), nil }
func (unread) WriteHeader(int)             {}
