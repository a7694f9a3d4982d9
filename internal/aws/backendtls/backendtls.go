// Package backendtls decides whether API Gateway accepts a backend's certificate. Edges use it for their calls, and
// the control plane uses it to explain those calls and to warn about them.
//
// AWS requires a certificate from a public certificate authority (CA), also behind a VPC link. The setting
// insecureSkipVerification waives only that requirement: the certificate must still be current, cover the host and
// lead to a root certificate (API Gateway Developer Guide, "x-amazon-apigateway-integration.tlsConfig object").
package backendtls

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Error is the reason why a certificate is refused.
type Error struct{ reason string }

func (e *Error) Error() string { return e.reason }

func refuse(format string, args ...any) error { return &Error{fmt.Sprintf(format, args...)} }

const usePublicCA = "use a certificate from a public CA, or set tlsConfig.insecureSkipVerification"

// Verifier checks the certificates of one backend.
type Verifier struct {
	// Host is the host in the integration's URI.
	Host string
	// Insecure is the integration's insecureSkipVerification.
	Insecure bool
	// Strict selects AWS's rules. Without it, Insecure accepts every certificate, and private CAs of Certificate
	// Manager are trusted.
	Strict bool
	// Roots stands for the public CAs. If it is nil, the system's CAs do.
	Roots *x509.CertPool
	// ClusterCAs, if not nil, is trusted in addition to Roots.
	ClusterCAs *x509.CertPool
}

// AcceptsAll reports whether the Verifier checks nothing.
func (v Verifier) AcceptsAll() bool { return v.Insecure && !v.Strict }

// VerifyListener checks the certificate that a simulated load balancer chooses from a listener's certificates.
func (v Verifier) VerifyListener(all []*edgev1.BalancerCertificate) error {
	if v.AcceptsAll() {
		return nil
	}
	c, name := loadbalancer.ChooseCertificate(all, v.Host)
	switch {
	case len(c.GetChain()) > 0:
		chain, err := x509.ParseCertificates(slices.Concat(c.GetChain()...))
		if err != nil {
			return refuse("the certificate is malformed: %v", err)
		}
		return v.VerifyChain(chain)
	case loadbalancer.Covering([]string{name}, v.Host) == "":
		return v.wrongHost(c.GetNames())
	}
	return v.VerifyIssuer(all)
}

// VerifyIssuer is the part of VerifyListener that a handshake cannot decide, because the cluster's CA signs
// Certificate Manager's public and private certificates alike.
func (v Verifier) VerifyIssuer(all []*edgev1.BalancerCertificate) error {
	if !v.Strict || v.Insecure {
		return nil
	}
	if c, name := loadbalancer.ChooseCertificate(all, v.Host); c.GetPrivateCa() {
		return refuse("the certificate for %s comes from a private CA: %s", name, usePublicCA)
	}
	return nil
}

// VerifyChain checks the certificates that a backend presents, leaf first. There must be at least one.
func (v Verifier) VerifyChain(chain []*x509.Certificate) error {
	if v.AcceptsAll() {
		return nil
	}
	leaf := chain[0]
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return refuse("the certificate is valid only from %s to %s: renew it",
			leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	if err := v.verifyHost(leaf); err != nil {
		return err
	}
	if v.ClusterCAs != nil && verify(chain, v.ClusterCAs) == nil {
		return nil
	}
	err := verify(chain, v.Roots)
	switch {
	case err == nil:
		return nil
	case !v.Insecure:
		return refuse("the certificate is not trusted (%v): %s", err, usePublicCA)
	case verify(chain, ownRoots(chain)) != nil:
		return refuse("the certificate's chain does not end in a valid root certificate, which insecureSkipVerification " +
			"still requires: send the whole chain, with a root that has CA:TRUE and keyCertSign")
	}
	return nil
}

func (v Verifier) verifyHost(leaf *x509.Certificate) error {
	names := leaf.DNSNames
	if len(names) == 0 {
		names = []string{strings.ToLower(leaf.Subject.CommonName)}
	}
	// Self-signed certificates often name their host only in the common name.
	if leaf.VerifyHostname(v.Host) == nil || v.Insecure && loadbalancer.Covering(names, v.Host) != "" {
		return nil
	}
	return v.wrongHost(names)
}

func (v Verifier) wrongHost(names []string) error {
	return refuse("the certificate covers only %s, not %s: use a covered name in the integration's URI", strings.Join(names, ", "), v.Host)
}

func verify(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	return err
}

// ownRoots returns the certificates of a chain that can be its root: a self-signed leaf, or a self-signed CA.
func ownRoots(chain []*x509.Certificate) *x509.CertPool {
	roots := x509.NewCertPool()
	for i, c := range chain {
		selfSigned := c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
		if selfSigned && (i == 0 || c.IsCA && c.KeyUsage&x509.KeyUsageCertSign != 0) {
			roots.AddCert(c)
		}
	}
	return roots
}
