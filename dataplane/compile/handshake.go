package compile

import (
	"crypto/tls"

	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
)

// Handshake describes the TLS handshake that an edge offers for a server name.
type Handshake struct {
	Versions tlspolicy.Versions
	// Domain is the custom domain name whose certificate the edge presents. If it is nil, the edge presents its own
	// certificate, which covers the execute-api names.
	Domain *Domain
	// Lenient is true if AWS would not have the certificate of Domain there: a VPC endpoint has no certificate for a
	// regional domain name.
	Lenient bool
}

// Handshake returns the handshake for a client that asks for serverName. endpoint is the ID of the VPC endpoint
// that accepted the connection, or "" for the public listener.
func (t *Table) Handshake(endpoint, serverName string) Handshake {
	var (
		h        Handshake
		security tlspolicy.Policy
	)
	private := endpoint != ""
	settings := t.Settings()
	if api := t.API(route.ParseHost(serverName).API); api != nil {
		if private == (api.Type == "PRIVATE") {
			security = api.Security
		}
	} else if serverName != "" {
		h.Domain = t.Domain(t.Endpoint(endpoint), route.Name(serverName))
	}
	if h.Domain != nil {
		h.Lenient = private && !h.Domain.Private
		if !h.Lenient {
			security = h.Domain.Security
		}
	}
	h.Versions = security.OnAWS(private)
	if settings.Strict {
		if h.Lenient {
			return Handshake{Versions: h.Versions}
		}
		return h
	}
	h.Versions.Min = tls.VersionTLS12
	if settings.TLSMax == "1.3" {
		h.Versions.Max = tls.VersionTLS13
	}
	return h
}
