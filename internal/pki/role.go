package pki

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
)

// Role is the role of a certificate's holder in the cluster.
type Role string

// The roles of a cluster. RoleClient is a person or tool, which is not a member of the cluster.
const (
	RoleServer Role = "server"
	RoleEdge   Role = "edge"
	RoleDNS    Role = "dns"
	RoleClient Role = "client"
)

const trustDomain = "postern"

// Name returns the name in a role's certificate: spiffe://postern/ROLE/ID.
func Name(role Role, id string) string {
	return "spiffe://" + trustDomain + "/" + string(role) + "/" + id
}

// checkName returns an error unless role and id can be in a certificate.
func checkName(role Role, id string) error {
	switch role {
	case RoleServer, RoleEdge, RoleDNS, RoleClient:
	default:
		return fmt.Errorf("role %q: must be server, edge, dns or client", role)
	}
	if !ValidID(id) {
		return fmt.Errorf("id %q: must have 1 to 128 letters, digits, '.', '_' and '-'", id)
	}
	return nil
}

// ValidID reports whether an id can be used as a file name and as one segment of a
// URI.
func ValidID(id string) bool {
	if id == "" || len(id) > 128 || id[0] == '.' {
		return false
	}
	for i := range len(id) {
		switch c := id[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

// roleOfCertificate returns the role and id that a certificate names. It does not
// verify the certificate.
func roleOfCertificate(cert *x509.Certificate) (role Role, id string, ok bool) {
	if len(cert.URIs) != 1 {
		return "", "", false
	}
	name := cert.URIs[0].String()
	r, id, _ := strings.Cut(strings.TrimPrefix(name, "spiffe://"+trustDomain+"/"), "/")
	if checkName(Role(r), id) != nil || name != Name(Role(r), id) {
		return "", "", false
	}
	return Role(r), id, true
}

// RoleOf returns the role and id of the peer on a connection that was accepted with
// Identity.ServerTLS. ok is false if the peer showed no certificate. (For gRPC, the
// state is in the peer's credentials.TLSInfo.)
func RoleOf(state tls.ConnectionState) (role Role, id string, ok bool) {
	// Only a verified chain counts: anyone can show a certificate.
	if len(state.VerifiedChains) == 0 || len(state.PeerCertificates) == 0 {
		return "", "", false
	}
	return roleOfCertificate(state.PeerCertificates[0])
}
