package edge

import (
	"crypto/tls"
	"net/http"
	"strings"

	"github.com/posternhq/postern/dataplane/http1"
)

// onlyOurs are headers that only the gateway may set. Those of a client are removed.
var onlyOurs = []string{
	"X-Amzn-Vpc-Id", "X-Amzn-Vpce-Id", "X-Amzn-Vpce-Config", "X-Amzn-Vpce-Policy-Url", "X-Amzn-Cipher-Suite", "X-Amzn-Tls-Version",
}

// Shared header values.
var (
	port443   = []string{"443"}
	protoTLS  = []string{"https"}
	vpceFlags = []string{"1"}
)

// forwarded adds what a backend and a function learn about the connection. X-Forwarded-For
// keeps what the client sent, as proxies before it do; only its last address is certain.
// Requests to private APIs tell the endpoint in place of port, protocol and trace.
func (q *request) forwarded(r *http.Request) {
	if q.hasForwardedHeaders {
		return // to the authorizer's function
	}
	q.hasForwardedHeaders = true
	h := r.Header
	for _, name := range onlyOurs {
		delete(h, name)
	}
	source := q.arrival.Source.String()
	if before := h["X-Forwarded-For"]; len(before) > 0 {
		source = strings.Join(before, ", ") + ", " + source
	}
	values := []string{source, q.arrival.VPC, q.arrival.Endpoint}
	h["X-Forwarded-For"] = values[:1:1]
	if !q.arrival.Private() {
		h["X-Forwarded-Port"], h["X-Forwarded-Proto"] = port443, protoTLS
		if len(h["X-Amzn-Trace-Id"]) == 0 {
			h["X-Amzn-Trace-Id"] = []string{traceID(r, q.time)}
		}
		return
	}
	h["X-Amzn-Vpc-Id"], h["X-Amzn-Vpce-Id"], h["X-Amzn-Vpce-Config"] = values[1:2:2], values[2:], vpceFlags
	if r.TLS != nil {
		h["X-Amzn-Tls-Version"], h["X-Amzn-Cipher-Suite"] = tlsVersions[r.TLS.Version], cipherNames[r.TLS.CipherSuite]
	}
}

// AddHeaders is called before a template reads one of the headers that forwarded adds.
func (q *request) AddHeaders() { q.forwarded(q.head) }

// WrittenNames is for events and templates, which show a client's headers as it named them.
func (q *request) WrittenNames() map[string]string { return http1.WrittenNames(q.head) }

// Known implements mapping.Spelling.
func (q *request) Known() bool { return http1.NamesKnown(q.head) }

// methodARN names the method as the permissions of functions do: as it is configured, not
// as it was called.
func (q *request) methodARN() string {
	return q.api.ARN + "/" + q.stage.Name + "/" + q.method.HTTPMethod + q.method.ResourcePath
}

// tlsVersions and cipherNames are header values: what an endpoint accepts, as AWS writes it.
var (
	tlsVersions = map[uint16][]string{tls.VersionTLS12: {"TLSv1.2"}, tls.VersionTLS13: {"TLSv1.3"}}
	cipherNames = func() map[uint16][]string {
		all := map[uint16][]string{}
		for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
			all[suite.ID] = []string{cipherName(suite.Name)}
		}
		return all
	}()
)

// cipherName returns a cipher suite's name as OpenSSL and AWS write it. Those of TLS 1.3
// have one name everywhere.
func cipherName(name string) string {
	if !strings.Contains(name, "_WITH_") {
		return name
	}
	return opensslNames.Replace(name)
}

var opensslNames = strings.NewReplacer("TLS_", "", "WITH_", "", "AES_128_", "AES128-", "AES_256_", "AES256-", "_", "-", "POLY1305_SHA256", "POLY1305")
