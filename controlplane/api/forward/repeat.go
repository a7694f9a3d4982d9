package forward

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

// repeatPatience limits how long Repeat waits for the other server, and so how long it can delay the
// client's response.
const repeatPatience = 5 * time.Second

// Repeat also sends a request that Postern has already served to the server of another service. It waits
// for the response but ignores it, because that server may already have the resource or may not need it.
// Repeat does nothing unless another server replaces the service.
func (f *Forwarder) Repeat(r *http.Request, body []byte, service string) {
	if !f.Replaces(service) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), repeatPatience)
	defer cancel()
	again := r.Clone(ctx)
	again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	// Serve logs any failure.
	_ = f.Serve(unread{}, again, service)
}

// unread is an http.ResponseWriter that discards the response.
type unread struct{}

func (unread) Header() http.Header         { return http.Header{} }
func (unread) Write(b []byte) (int, error) { return len(b), nil }
func (unread) WriteHeader(int)             {}
