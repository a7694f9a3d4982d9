package integration

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

// resender is an HTTP transport that retries a request on another connection if the backend had closed the
// first connection while it was idle. The edge may notice such a close only after it has sent the request.
//
// A POST must not take effect twice (RFC 9110 §9.2.2), and an error alone does not say whether the backend
// processed it. net/http itself retries idempotent methods and requests with an Idempotency-Key, if it can
// rewind their body.
type resender struct {
	// direct is the fast transport for requests whose body is in memory.
	direct *direct
	// The again transport sends requests that are safe to retry, if the direct transport cannot send them.
	again *http.Transport
	// once is the transport for all remaining requests, which must not be retried. It opens a new
	// connection for each, which costs little compared with sending a body above maxHeldBody.
	once *http.Transport
}

// close closes the idle connections.
func (s *resender) close() {
	s.direct.CloseIdleConnections()
	s.again.CloseIdleConnections()
}

func (s *resender) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.direct.serves(r) {
		return s.direct.RoundTrip(r)
	}
	safe := idempotent(r)
	if safe && (r.GetBody != nil || r.Body == nil || r.Body == http.NoBody) {
		return s.again.RoundTrip(r)
	}
	var connected atomic.Bool
	res, err := s.once.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})))
	if err != nil && connected.Load() && !isDialError(err) && !safe && r.Context().Err() == nil {
		return nil, fmt.Errorf("%w; the request was not sent again, because the backend may have processed it", err)
	}
	return res, err
}

// idempotent reports whether net/http considers the request safe to retry, provided that its body can be
// rewound. PUT and DELETE qualify only through the Idempotency-Key header entry that the function outgoing
// adds.
func idempotent(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	_, key := r.Header["Idempotency-Key"]
	_, old := r.Header["X-Idempotency-Key"]
	return key || old
}
