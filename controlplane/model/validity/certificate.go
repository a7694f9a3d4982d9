package validity

import (
	"bytes"
	"crypto/x509"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

var authorityARN = pattern.Lazy(`^arn:[\w-]+:acm-pca:[\w-]*:\d+:certificate-authority/[\w-]+$`)

func checkCertificate(c *checker, r *statev1.Record) {
	d := r.GetAcmCertificate().GetDetail()
	c.about("ValidationException", "Certificate for "+d.GetDomainName(), d.GetCertificateArn())
	if d.GetType() == "IMPORTED" {
		c.importedCertificate(r.GetAcmCertificate())
		return
	}
	c.require(len(d.GetDomainName()) <= 64,
		"the first domain name can have at most 64 characters. Put longer names in SubjectAlternativeNames")
	c.oneOf("KeyAlgorithm", d.GetKeyAlgorithm(), "RSA_2048", "EC_prime256v1", "EC_secp384r1")
	c.require(d.CertificateAuthorityArn == nil || authorityARN().MatchString(d.GetCertificateAuthorityArn()),
		"CertificateAuthorityArn must have the form arn:aws:acm-pca:REGION:ACCOUNT:certificate-authority/ID")
	c.code = "LimitExceededException"
	c.require(len(d.GetSubjectAlternativeNames()) <= 10 || d.CertificateAuthorityArn != nil, "the default quota allows 10 domain names")
}

func (c *checker) importedCertificate(stored *statev1.AcmCertificate) {
	d := stored.GetDetail()
	c.require(d.GetNotBefore() <= d.GetImportedAt() && d.GetImportedAt() <= d.GetNotAfter(),
		"a certificate cannot be imported if it has expired or is not yet valid")
	if strings.HasPrefix(d.GetKeyAlgorithm(), "RSA") {
		c.oneOf("the key's algorithm", d.GetKeyAlgorithm(), "RSA_1024", "RSA_2048", "RSA_3072", "RSA_4096")
	}
	chain, _ := x509.ParseCertificates(slices.Concat(stored.GetChain()...))
	c.require(len(chain) > 0, "CertificateChain contains a malformed certificate")
	if len(chain) == 0 {
		return
	}
	leaf := chain[0]
	c.require(len(leaf.Issuer.Names) > 0, "the Issuer field must not be empty")
	for _, server := range leaf.OCSPServer {
		c.maxLength("the OCSP URL", server, 1000)
	}
	issued := func(parent *x509.Certificate) bool { return bytes.Equal(parent.RawSubject, leaf.RawIssuer) }
	c.require(len(chain) == 1 || slices.ContainsFunc(chain[1:], issued), "CertificateChain must contain the certificate's issuer")
}
