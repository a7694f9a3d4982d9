package pki

import (
	"crypto/x509"
	"fmt"
	"time"
)

// Valid returns an error if a certificate has expired or is not yet valid.
func Valid(c *x509.Certificate, now time.Time) error {
	if now.Before(c.NotBefore) || now.After(c.NotAfter) {
		return fmt.Errorf("the certificate is valid from %s to %s, and it is %s: is a clock wrong?",
			c.NotBefore.UTC().Format(time.RFC3339), c.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}

// Issued returns when a role's certificate was made.
func Issued(c *x509.Certificate) time.Time { return c.NotBefore.Add(leafBackdate) }

// Due reports whether a certificate must be replaced. That is the case in the last third of its lifetime,
// and if it is not valid yet because a clock was ahead when it was created.
func Due(c *x509.Certificate, now time.Time) bool {
	return now.Before(c.NotBefore) || now.After(c.NotAfter.Add(-c.NotAfter.Sub(c.NotBefore)/3))
}
