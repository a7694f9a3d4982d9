package acm

import (
	"context"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AWS's limits on the size of an imported certificate and of its key, in bytes. The limit on the chain is Postern's.
const (
	maxCertificate = 32 << 10
	maxPrivateKey  = 5 << 10
	maxChain       = 128 << 10
)

// ImportCertificate stores a certificate with its key. With an ARN, it replaces an imported certificate.
func (s *server) ImportCertificate(ctx context.Context, req *acmv1.ImportCertificateRequest) (*acmv1.ImportCertificateResponse, error) {
	return service.Write(ctx, s.cfg, req, s.store)
}

func (s *server) store(
	v *state.View, c service.Caller, req *acmv1.ImportCertificateRequest,
) (*service.Decision[*acmv1.ImportCertificateResponse], error) {
	if len(req.GetCertificate()) > maxCertificate || len(req.GetPrivateKey()) > maxPrivateKey || len(req.GetCertificateChain()) > maxChain {
		return nil, apierr.Validation("The certificate may have at most %d bytes, its key %d, and its chain %d.",
			maxCertificate, maxPrivateKey, maxChain)
	}
	// Never report the underlying error, because it could contain part of the private key.
	pair, err := tls.X509KeyPair(slices.Concat(req.GetCertificate(), []byte("\n"), req.GetCertificateChain()), req.GetPrivateKey())
	if err != nil {
		return nil, apierr.Validation(
			"Certificate and CertificateChain must be certificates in PEM, and PrivateKey the unencrypted key of Certificate.")
	}
	algorithm := keyAlgorithm(pair.Leaf)
	if algorithm == "" {
		return nil, apierr.Validation("The certificate must have an RSA or an ECDSA key.")
	}
	if err := identity.CheckKeyring(s.cfg.Keyring, v); err != nil {
		return nil, err
	}
	key := c.Key(statev1.Type_TYPE_ACM_CERTIFICATE, s.cfg.NewUUID())
	var before *statev1.Record
	if req.CertificateArn != nil {
		if before, err = find(v, c, req.GetCertificateArn()); err != nil {
			return nil, err
		}
		if before.GetAcmCertificate().GetDetail().GetType() != imported || len(req.GetTags()) > 0 {
			return nil, apierr.Validation("Only an imported certificate can be imported again, and only without tags.")
		}
		key = state.KeyOf(before.GetKey())
	}
	tags, err := withTags(before.GetAcmCertificate().GetTags(), req.GetTags())
	if err != nil {
		return nil, err
	}
	d := s.detail(key, pair.Leaf)
	d.Type = new(imported)
	d.ImportedAt = d.CreatedAt
	d.KeyAlgorithm = &algorithm
	d.Options = &acmv1.CertificateOptions{CertificateTransparencyLoggingPreference: new("DISABLED")}
	sealed := identity.ImportedKey.Seal(s.cfg.Keyring, key.Account, key.Region, key.ID, string(req.GetPrivateKey()))
	stored := &statev1.AcmCertificate{Detail: d, Tags: tags, Chain: pair.Certificate, PrivateKey: sealed}
	txn := service.CreateTxn(key, stored)
	if before != nil {
		txn = service.ReplaceTxn(before, stored)
	}
	return service.NewDecision(txn, &acmv1.ImportCertificateResponse{CertificateArn: d.CertificateArn}), nil
}

// keyAlgorithm returns AWS's name for the type of a certificate's key, or "" if AWS does not accept the type.
func keyAlgorithm(leaf *x509.Certificate) string {
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		return "RSA_" + strconv.Itoa(key.N.BitLen())
	case *ecdsa.PublicKey:
		return map[int]string{256: "EC_prime256v1", 384: "EC_secp384r1", 521: "EC_secp521r1"}[key.Params().BitSize]
	}
	return ""
}
