// Package tlspolicy says which TLS versions API Gateway's security policies accept (API Gateway Developer Guide,
// "Security policies for REST APIs"). Edges, explanations and warnings all use it. The package is pure.
package tlspolicy

import (
	"crypto/tls"
	"strings"
)

// Policy is the securityPolicy of an API or a custom domain name. The empty Policy is the default, TLS_1_2.
type Policy string

// Enhanced reports whether p is one of the policies that require an endpointAccessMode.
func (p Policy) Enhanced() bool { return strings.HasPrefix(string(p), "SecurityPolicy_") }

// Versions is a range of TLS versions, with the constants of crypto/tls.
type Versions struct{ Min, Max uint16 }

// OnAWS returns the versions that AWS accepts under the policy. The range never includes versions before TLS 1.2,
// which Postern does not speak.
func (p Policy) OnAWS(private bool) Versions {
	switch {
	case strings.HasPrefix(string(p), "SecurityPolicy_TLS13_1_3_"), p == "SecurityPolicy_TLS13_2025_EDGE":
		return Versions{tls.VersionTLS13, tls.VersionTLS13}
	case private && !p.Enhanced():
		return Versions{tls.VersionTLS12, tls.VersionTLS12}
	}
	return Versions{tls.VersionTLS12, tls.VersionTLS13}
}

// Name returns the number of a TLS version, such as "1.2".
func Name(version uint16) string { return strings.TrimPrefix(tls.VersionName(version), "TLS ") }
