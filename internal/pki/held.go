package pki

import (
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Soon is how long before its expiry a certificate needs attention. Certificates that renew automatically
// have been renewed by then.
const Soon = 14 * 24 * time.Hour

// The kinds of certificates that processes report.
const (
	KindRole = "role"
	KindCA   = "ca"
	// KindServing is an edge's certificate for the host names of APIs.
	KindServing = "serving"
)

// Describe returns a description of a certificate, including its kind and file.
func Describe(kind, file string, c *x509.Certificate) *syncv1.Certificate {
	subject := c.Subject.CommonName
	if kind == KindServing {
		subject = strings.Join(c.DNSNames, " ")
	}
	return &syncv1.Certificate{Kind: kind, File: file, Ends: c.NotAfter.Unix(), Subject: subject, Issuer: c.Issuer.CommonName}
}

// Certificates returns the role's certificate, and those of the CAs that it trusts.
func (i *Identity) Certificates() []*syncv1.Certificate {
	m := i.now.Load()
	list := []*syncv1.Certificate{Describe(KindRole, i.certFile, m.leaf)}
	for _, ca := range m.cas {
		list = append(list, Describe(KindCA, i.caFile, ca))
	}
	return list
}

// Issuer returns the name of the CA that signed the role's certificate.
func (i *Identity) Issuer() string { return i.now.Load().leaf.Issuer.CommonName }

// ending returns an error if the role's or the CA's certificate expires soon and is not renewed
// automatically.
func (i *Identity) ending(now time.Time) error {
	m := i.now.Load()
	switch at := now.Add(Soon); {
	case at.After(m.caEnds):
		return fmt.Errorf("the CA in %s expires at %s, after which the cluster's processes can't authenticate each other: replace it with `postern admin rotate-ca`", i.caFile, m.caEnds.UTC().Format(time.RFC3339))
	case at.After(m.leaf.NotAfter) && GroupOf(m.leaf) != "":
		return fmt.Errorf("the certificate %s expires at %s: run `postern admin keys renew`, and copy the new files here",
			i.certFile, m.leaf.NotAfter.UTC().Format(time.RFC3339))
	case at.After(m.leaf.NotAfter):
		return fmt.Errorf("the certificate %s expires at %s: issue a new one on a node with `postern admin certificate %s %s`, and copy it here", i.certFile, m.leaf.NotAfter.UTC().Format(time.RFC3339), i.role, i.id)
	}
	return nil
}
