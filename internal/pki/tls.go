package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/posternhq/postern/internal/clock"
)

// ServerTLS returns the configuration for a listener of this role: TLS 1.3 with the
// role's certificate. Clients need not show a certificate; if they do, it is
// verified, and RoleOf returns the role in it. The owner of the listener decides
// which roles it requires.
func (i *Identity) ServerTLS(alpn ...string) *tls.Config {
	cfg := &tls.Config{
		Time: clock.Now, MinVersion: tls.VersionTLS13, NextProtos: alpn, ClientAuth: tls.VerifyClientCertIfGiven,
		// By default, TLS starts with small records so that web pages render early. Snapshots gain nothing
		// from that, and full-size records need fewer system calls.
		DynamicRecordSizingDisabled: true,
	}
	fixed := cfg.Clone()
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		// Use the current certificate and CA. Session tickets stay valid:
		// crypto/tls takes their keys from the outer configuration.
		m := i.now.Load()
		c := fixed.Clone()
		c.Certificates = []tls.Certificate{*i.present(m)}
		c.ClientCAs = m.pool
		return c, nil
	}
	return cfg
}

// StrangerTLS returns the configuration for a listener that outside clients call.
// They identify the holder by a host name, have no certificate themselves, and some
// support only TLS 1.2.
func (i *Identity) StrangerTLS() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return i.certificate(), nil },
	}
}

// ClientTLS returns the configuration for dialling a peer that must have one of the
// given roles. The peer is identified by the URI in its certificate, whatever
// address was dialled.
func (i *Identity) ClientTLS(peers []Role, alpn ...string) *tls.Config {
	return &tls.Config{
		Time:       clock.Now,
		MinVersion: tls.VersionTLS13,
		NextProtos: alpn,

		// Always use full-size TLS records, which need fewer system calls.
		DynamicRecordSizingDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return i.present(i.now.Load()), nil
		},
		// crypto/tls would check the name that was dialled. VerifyConnection
		// instead verifies the chain and checks the role, also when a session is
		// resumed.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			return verifyPeer(state, i.roots(), peers)
		},
	}
}

func verifyPeer(state tls.ConnectionState, pool *x509.CertPool, peers []Role) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("peer has no certificate")
	}
	leaf := state.PeerCertificates[0]
	rest := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		rest.AddCert(c)
	}
	options := x509.VerifyOptions{
		CurrentTime:   clock.Now(),
		Roots:         pool,
		Intermediates: rest,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if _, err := leaf.Verify(options); err != nil {
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			return fmt.Errorf("verify peer: %w: the peer is from another CA; this process needs the cluster's ca.pem", err)
		}
		return fmt.Errorf("verify peer: %w", err)
	}
	role, id, ok := roleOfCertificate(leaf)
	if !ok {
		return errors.New("peer's certificate has no role")
	}
	if !slices.Contains(peers, role) {
		return fmt.Errorf("peer is %s/%s, which has no access here", role, id)
	}
	return nil
}

// ClaimedID returns the ID in a certificate that failed its verification, or "". It is only good for messages.
func ClaimedID(failure *tls.CertificateVerificationError) string {
	if len(failure.UnverifiedCertificates) == 0 {
		return ""
	}
	_, id, _ := roleOfCertificate(failure.UnverifiedCertificates[0])
	return id
}
