package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// signaturePrefix keeps these signatures apart from any other use of the key.
const signaturePrefix = "postern snapshot 1\x00"

func digest(domain int32, index uint64, setHash []byte) [sha256.Size]byte {
	b := make([]byte, 0, len(signaturePrefix)+12+len(setHash))
	b = append(b, signaturePrefix...)
	b = binary.BigEndian.AppendUint32(b, uint32(domain))
	b = binary.BigEndian.AppendUint64(b, index)
	b = append(b, setHash...)
	return sha256.Sum256(b)
}

// Sign signs a snapshot: its domain, its index, and the hash over all its
// resources. The signer's certificate (DER) is sent with the signature, so
// verifiers need no notice of a new key.
func (i *Identity) Sign(domain int32, index uint64, setHash []byte) (sig, certDER []byte, err error) {
	m := i.now.Load()
	d := digest(domain, index, setHash)
	sig, err = ecdsa.SignASN1(rand.Reader, m.key, d[:])
	if err != nil {
		return nil, nil, fmt.Errorf("sign snapshot %d: %w", index, err)
	}
	return sig, m.leaf.Raw, nil
}

// Verify checks a snapshot's signature against the CA that the identity currently
// trusts; see Verifier.
func (i *Identity) Verify(domain int32, index uint64, setHash, sig, certDER []byte) error {
	return i.now.Load().verifier.Verify(domain, index, setHash, sig, certDER)
}

// Verifier checks the signatures of snapshots.
type Verifier struct {
	pool *x509.CertPool
	// last caches the most recently verified signer, since signers rarely change.
	last atomic.Pointer[signer]
}

// signer is a certificate that has been verified.
type signer struct {
	der []byte
	key *ecdsa.PublicKey
}

// NewVerifier returns a Verifier that trusts the CAs in pool.
func NewVerifier(pool *x509.CertPool) *Verifier { return &Verifier{pool: pool} }

// Verify returns an error if a signature is not that of a server of this cluster.
// It checks the certificate's chain, but not its expiry: an edge that restarts from
// its cache much later must still be able to serve.
func (v *Verifier) Verify(domain int32, index uint64, setHash, sig, certDER []byte) error {
	key, err := v.signerKey(certDER)
	if err != nil {
		return err
	}
	d := digest(domain, index, setHash)
	if !ecdsa.VerifyASN1(key, d[:], sig) {
		return fmt.Errorf("signature of snapshot %d does not verify", index)
	}
	return nil
}

func (v *Verifier) signerKey(der []byte) (*ecdsa.PublicKey, error) {
	if s := v.last.Load(); s != nil && bytes.Equal(s.der, der) {
		return s.key, nil
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse signer's certificate: %w", err)
	}
	// Verify the chain as of the certificate's own NotBefore time, so that expiry is ignored. If that
	// fails, try NotAfter: if a node's clock was behind, the certificate may start before the CA's does.
	for _, at := range []time.Time{cert.NotBefore, cert.NotAfter} {
		options := x509.VerifyOptions{Roots: v.pool, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
		if _, err = cert.Verify(options); err == nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("verify signer: %w", err)
	}
	if role, id, ok := roleOfCertificate(cert); !ok || role != RoleServer {
		return nil, fmt.Errorf("signer %s/%s is not a server", role, id)
	}
	key, ok := cert.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return nil, errors.New("signer's key is not ECDSA")
	}
	v.last.Store(&signer{der: bytes.Clone(der), key: key})
	return key, nil
}
