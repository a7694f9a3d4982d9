package vpcclient

import (
	"errors"
	"net"
	"net/http"
)

// proxyStatusHeader tells an HTTP client why the proxy has failed (RFC 9209).
const proxyStatusHeader = "Proxy-Status"

// These are the values of proxyStatusHeader for the failures of a DNS lookup.
const (
	statusNoName     = `postern; error=dns_error; rcode="NXDOMAIN"`
	statusDNSFailure = "postern; error=dns_error"
	statusDNSTimeout = "postern; error=dns_timeout"
)

// lookupFailure is the failure of a resolver, as opposed to an answer that a name does not exist.
type lookupFailure struct {
	error
	isTimeout bool
}

func (f lookupFailure) Unwrap() error { return f.error }

// proxyStatus returns the value of proxyStatusHeader for an error, or "" unless a lookup has failed.
func proxyStatus(err error) string {
	lookup, isOfResolver := errors.AsType[lookupFailure](err)
	switch {
	case lookup.isTimeout:
		return statusDNSTimeout
	case isOfResolver:
		return statusDNSFailure
	case kindOf(err) == failNoName:
		return statusNoName
	}
	return ""
}

// LookupError converts the proxy's response to CONNECT into a DNS error for host, like the error that net.Dial would return. It
// returns nil if the response does not report a failed lookup.
func LookupError(host string, response *http.Response) error {
	cause := &net.DNSError{Name: host}
	switch response.Header.Get(proxyStatusHeader) {
	case statusNoName:
		cause.Err = "no such host"
		cause.IsNotFound = true
	case statusDNSFailure:
		cause.Err = "server misbehaving"
		cause.IsTemporary = true
	case statusDNSTimeout:
		cause.Err = "i/o timeout"
		cause.IsTimeout = true
		cause.IsTemporary = true
	default:
		return nil
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: cause}
}
