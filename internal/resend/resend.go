// Package resend decides when a proxy may send a request a second time.
//
// A server can close an idle connection just as a request is sent, and the proxy cannot tell that from a handler that
// fails after its work. A POST or PATCH is therefore never repeated (RFC 9110, section 9.2.2). An Idempotency-Key does
// not change that, because only the server knows whether it honors the key. Other requests are repeated once, on a new
// connection.
package resend

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// IsSafe reports whether a request with this method may be repeated after the server has received it.
func IsSafe(method string) bool {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return false
}

// Rewind returns a copy of a request whose body starts from the beginning.
func Rewind(r *http.Request) (_ *http.Request, err error) {
	again := *r
	if r.GetBody != nil {
		again.Body, err = r.GetBody()
	}
	return &again, err
}

// Transport is an http.Transport that follows the package's rule. By itself, net/http repeats a request on each of its
// idle connections, even a POST if that has an Idempotency-Key.
type Transport struct {
	pooled *http.Transport
	// Fresh opens a connection for each request, and so never repeats one.
	Fresh *http.Transport
	// AtMostOnce extends the rule for a POST to all methods.
	AtMostOnce bool
}

// NewTransport takes over a transport, which must have no Proxy.
func NewTransport(pooled *http.Transport) *Transport {
	fresh := pooled.Clone()
	fresh.DisableKeepAlives = true
	// Proxy is the only hook that runs before each attempt and can prevent it.
	pooled.Proxy = refuseSecondAttempt
	return &Transport{pooled: pooled, Fresh: fresh}
}

// attemptsKey is the context key of a request's counter of attempts.
type attemptsKey struct{}

var errBroken = errors.New("the server closed the connection without a response, and may have processed the request")

func refuseSecondAttempt(r *http.Request) (*url.URL, error) {
	attempts := r.Context().Value(attemptsKey{}).(*int)
	*attempts++
	if *attempts > 1 {
		return nil, errBroken
	}
	return nil, nil
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.pooled.RoundTrip(r.WithContext(context.WithValue(r.Context(), attemptsKey{}, new(int))))
	if !errors.Is(err, errBroken) {
		return response, err
	}
	// Without a key, net/http repeats an unsafe request only if it has written no byte of that request.
	hasKey := r.Header["Idempotency-Key"] != nil || r.Header["X-Idempotency-Key"] != nil
	mayHaveArrived := hasKey || IsSafe(r.Method)
	mayArriveTwice := IsSafe(r.Method) && !t.AtMostOnce
	if mayHaveArrived && !mayArriveTwice {
		return nil, err
	}
	again, err := Rewind(r)
	if err != nil {
		return nil, err
	}
	return t.Fresh.RoundTrip(again)
}

// CloseIdleConnections closes the connections that no request uses.
func (t *Transport) CloseIdleConnections() { t.pooled.CloseIdleConnections() }
