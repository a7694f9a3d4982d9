// Package supervision is the client of the supervisor that `postern cluster up` starts, with the requests and
// responses of the supervisor's API. Package deploy/processes implements that API, and finds a supervisor.
package supervision

import (
	"context"
	"log/slog"
	"net/http"
)

// Caller carries requests to a supervisor.
type Caller interface {
	// Call sends a request to the supervisor's HTTP API, and decodes the response into out. in and out may be nil.
	Call(ctx context.Context, method, path string, in, out any) error
}

// KeyHeader contains an ID that all attempts of a command share. The supervisor runs such a command only once.
const KeyHeader = "Idempotency-Key"

type contextKey struct{}

// WithKey returns a context whose commands a Caller sends with a KeyHeader.
func WithKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, contextKey{}, key)
}

// KeyOf returns the key that WithKey has set, or "".
func KeyOf(ctx context.Context) string {
	key, _ := ctx.Value(contextKey{}).(string)
	return key
}

// Client has a method for each of the supervisor's commands.
type Client struct{ Caller }

func call[Response any](ctx context.Context, c Client, method, path string, request any) (Response, error) {
	var response Response
	err := c.Call(ctx, method, path, request, &response)
	return response, err
}

// ReadStatus decodes the cluster's status into a processes.Status, or into a struct with some of its fields.
func (c Client) ReadStatus(ctx context.Context, into any) error {
	return c.Call(ctx, http.MethodGet, "/status", nil, into)
}

// Logged is a request for the last lines of the logs.
type Logged struct {
	// Process selects one process's log. Empty means all logs.
	Process string `json:"process,omitempty"`
	// Level is the lowest level to include.
	Level slog.Level `json:"level"`
	Last  int        `json:"last"`
}

// ReadLogs decodes the last lines of the logs into a slice.
func (c Client) ReadLogs(ctx context.Context, query Logged, into any) error {
	return c.Call(ctx, http.MethodPost, "/logs", query, into)
}

// Stop asks the supervisor to stop the cluster, and does not wait for that.
func (c Client) Stop(ctx context.Context) error {
	return c.Call(ctx, http.MethodPost, "/down", nil, nil)
}
