package watchdog

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// Transport is an http.RoundTripper whose requests fail with an *Error when their server hangs.
type Transport struct {
	// Base sends the requests and the probes.
	Base http.RoundTripper
	// Describe returns the server at an address, without a Probe. The default is Node.
	Describe func(address string) *Server
	// Limit replaces CallLimit, unless it is 0.
	Limit time.Duration

	// servers maps an address to its *Server.
	servers sync.Map
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	server := t.serverAt(r.URL)
	limit := cmp.Or(t.Limit, CallLimit)
	ctx, cancel := context.WithCancel(r.Context())
	await := func(step func() error) error { return server.await(ctx, limit, cancel, step) }
	var response *http.Response
	err := await(func() (err error) {
		response, err = t.Base.RoundTrip(r.WithContext(ctx)) //nolint:bodyclose // The caller closes the body.
		return err
	})
	if err != nil {
		cancel()
		return nil, err
	}
	response.Body = &body{ReadCloser: response.Body, await: await, cancel: cancel}
	return response, nil
}

// Guard runs several calls of any protocol to the node whose API is at an address. It cancels them when the node hangs,
// or when they have together taken longer than limit.
func Guard(ctx context.Context, address string, limit time.Duration, calls func(context.Context) error) error {
	probes := &Transport{Base: &http.Transport{DisableKeepAlives: true}}
	node := probes.serverAt(&url.URL{Scheme: "http", Host: address})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return node.await(ctx, limit, cancel, func() error { return calls(ctx) })
}

func (t *Transport) serverAt(u *url.URL) *Server {
	describe := t.Describe
	if describe == nil {
		describe = Node
	}
	server := describe(u.Host)
	// Any status proves that the server responds, so it need not serve this path.
	target := u.Scheme + "://" + u.Host + "/readyz"
	server.Probe = func(ctx context.Context) bool {
		request, err := http.NewRequestWithContext(ctx, http.MethodHead, target, nil)
		if err != nil {
			return false
		}
		response, err := t.Base.RoundTrip(request)
		if err != nil {
			return false
		}
		_ = response.Body.Close()
		// A proxy sends these two statuses on behalf of a server that does not respond.
		return response.StatusCode != http.StatusBadGateway && response.StatusCode != http.StatusGatewayTimeout
	}
	known, _ := t.servers.LoadOrStore(u.Host, server)
	return known.(*Server)
}

// body watches each read of a response separately, so that the length of the response does not matter.
type body struct {
	io.ReadCloser
	await  func(step func() error) error
	cancel func()
}

func (b *body) Read(p []byte) (n int, err error) {
	err = b.await(func() (err error) {
		n, err = b.ReadCloser.Read(p)
		return err
	})
	return n, err
}

func (b *body) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
