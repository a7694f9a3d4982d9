package pki

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/file/stall"
	"github.com/posternhq/postern/internal/file/textfile"
)

// reloadInterval is how often Run checks the files. After a wrong clock is corrected, peers may reject the
// certificate for up to this long.
const reloadInterval = 10 * time.Second

// Identity is one role's certificate and key, and the CA that it trusts.
type Identity struct {
	role     Role
	id       string
	caFile   string
	certFile string
	keyFile  string
	// renew reissues the certificate if it is due for renewal. It is nil if this machine does not have the
	// CA's key.
	renew func() error
	// volatile makes Run reload the files often and accept a certificate for another name, for fault
	// injection. See Volatile.
	volatile bool
	// onFlaw is nil, or the function that was passed to OnFlaw.
	onFlaw atomic.Pointer[func()]

	// reloading serializes the reloads of the files.
	reloading sync.Mutex
	now       atomic.Pointer[material]
}

// material is the content of the files when they were last read. It is immutable.
type material struct {
	caText, certText, keyText []byte

	key  *ecdsa.PrivateKey
	leaf *x509.Certificate
	cert *tls.Certificate
	pool *x509.CertPool
	cas  []*x509.Certificate
	// caEnds is the expiry of the CA's newest certificate.
	caEnds   time.Time
	verifier *Verifier
}

// Identity returns the identity of a role, stored in the CA's folder as
// pki/ROLE-ID.pem and .key. The certificate is created if it is missing. It is
// renewed if it expires soon or isn't valid yet, is not signed by this CA, or lacks one of hosts
// (loopback is always included).
func (c *CA) Identity(role Role, id string, hosts ...string) (*Identity, error) {
	if err := checkName(role, id); err != nil {
		return nil, err
	}
	hosts = append(loopback(), hosts...)
	base := filepath.Join(cmp.Or(c.data, c.dir), "pki", string(role)+"-"+id)
	i := &Identity{role: role, id: id, caFile: caFile(c.dir), certFile: base + ".pem", keyFile: base + ".key"}
	i.renew = func() error {
		c := c.current()
		if c.good(i.certFile, i.keyFile, hosts) {
			return nil
		}
		return c.issueFiles(i.certFile, i.keyFile, role, id, hosts, roleLife)
	}
	if err := i.reload(); err != nil {
		return nil, err
	}
	return i, nil
}

// loopback returns the host names and addresses that every role's certificate includes.
func loopback() []string { return []string{"localhost", "127.0.0.1", "::1"} }

// issueFiles creates a key and a certificate for it.
func (c *CA) issueFiles(certFile, keyFile string, role Role, id string, hosts []string, life time.Duration) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return fmt.Errorf("make key of %s/%s: %w", role, id, err)
	}
	der, err := c.issueRole(role, id, hosts, key.Public(), life)
	if err != nil {
		return err
	}
	keyText, err := encodeKey(key)
	if err != nil {
		return err
	}
	// Write the key, then the certificate. A crash between the two writes leaves a mismatched pair, which
	// CA.good detects, so that a new pair is issued.
	if err := replaceFile(keyFile, keyText, 0o600); err != nil {
		return err
	}
	return replaceFile(certFile, encodeCertificates(der), 0o644)
}

// Export creates an identity for a process on another machine, in the folder dir:
// the files that LoadIdentity reads there. The files of an earlier export of the
// same role and id are replaced.
func (c *CA) Export(dir string, role Role, id string) (*Identity, error) {
	if err := checkName(role, id); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the certificate directory: %w", err)
	}
	base := filepath.Join(dir, string(role)+"-"+id)
	if err := c.issueFiles(base+".pem", base+".key", role, id, loopback(), roleLife); err != nil {
		return nil, err
	}
	if err := replaceFile(caFile(dir), c.pem, 0o644); err != nil {
		return nil, err
	}
	return LoadIdentity(base+".pem", base+".key", caFile(dir))
}

// Files returns where the certificate, its key and the CA's certificates are.
func (i *Identity) Files() (cert, key, ca string) { return i.certFile, i.keyFile, i.caFile }

// Expires returns the expiry of the current certificate.
func (i *Identity) Expires() time.Time { return i.now.Load().leaf.NotAfter }

// good reports whether a certificate on disk can be kept.
func (c *CA) good(certFile, keyFile string, hosts []string) bool {
	key, err := readKey(keyFile)
	if err != nil {
		return false
	}
	_, certs, err := readCertificates(certFile)
	if err != nil {
		return false
	}
	leaf := certs[0]
	if !key.PublicKey.Equal(leaf.PublicKey) || Due(leaf, clock.Now()) || leaf.CheckSignatureFrom(c.cert) != nil {
		return false
	}
	return !slices.ContainsFunc(hosts, func(h string) bool { return leaf.VerifyHostname(h) != nil })
}

// LoadIdentity reads an identity that was created elsewhere, from its certificate, its key, and the
// certificates of the CA.
//
// A renewal replaces the files one after the other. If the certificate does not match the key, a renewal
// may be in progress, so LoadIdentity waits for it to finish.
func LoadIdentity(certFile, keyFile, caFile string) (*Identity, error) {
	i := &Identity{certFile: certFile, keyFile: keyFile, caFile: caFile}
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		err := i.reload()
		if err == nil {
			return i, nil
		}
		if !errors.Is(err, errMismatch) || time.Since(began) > renewalPatience {
			return nil, err
		}
	}
}

// renewalPatience is how long LoadIdentity waits for the second file of a renewal. Writing is slow on a
// busy disk.
const renewalPatience = 2 * time.Second

var errMismatch = errors.New("does not match the key")

// roots returns the current certificates of the CA.
func (i *Identity) roots() *x509.CertPool { return i.now.Load().pool }

// Pool returns the certificates of the cluster's CA. Callers must not modify it.
func (i *Identity) Pool() *x509.CertPool { return i.roots() }

// certificate returns the role's current certificate and key.
func (i *Identity) certificate() *tls.Certificate { return i.now.Load().cert }

// reload reads the files again. If the CA's key is here, it first renews the
// certificate if that is due. If the new files are invalid, the current ones stay
// in use.
func (i *Identity) reload() error {
	i.reloading.Lock()
	defer i.reloading.Unlock()
	if i.renew != nil {
		if err := i.renew(); err != nil {
			return err
		}
	}
	caText, caCerts, err := readCertificates(i.caFile)
	if err != nil {
		return err
	}
	certText, err := textfile.Read(i.certFile)
	if err != nil {
		return fmt.Errorf("read certificate: %w", err)
	}
	keyText, err := textfile.Read(i.keyFile)
	if err != nil {
		return fmt.Errorf("read key: %w", err)
	}
	if old := i.now.Load(); old != nil && bytes.Equal(old.caText, caText) &&
		bytes.Equal(old.certText, certText) && bytes.Equal(old.keyText, keyText) {
		return nil
	}
	key, err := parseKey(i.keyFile, keyText)
	if err != nil {
		return err
	}
	certs, err := parseCertificates(i.certFile, certText)
	if err != nil {
		return err
	}
	leaf := certs[0]
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return fmt.Errorf("certificate %s %w %s", i.certFile, errMismatch, i.keyFile)
	}
	role, id, ok := roleOfCertificate(leaf)
	if !ok {
		return fmt.Errorf("certificate %s has no role", i.certFile)
	}
	if i.role != "" && !i.volatile && (role != i.role || id != i.id) {
		return fmt.Errorf("certificate %s belongs to %s/%s, not %s/%s", i.certFile, role, id, i.role, i.id)
	}
	// This is the first load, so no other goroutine uses the Identity yet.
	if i.role == "" {
		i.role, i.id = role, id
	}
	m := &material{caText: caText, certText: certText, keyText: keyText, key: key, leaf: leaf, cas: caCerts, pool: poolOf(caCerts)}
	m.cert = &tls.Certificate{PrivateKey: key, Leaf: leaf}
	for _, c := range certs {
		m.cert.Certificate = append(m.cert.Certificate, c.Raw)
	}
	for _, ca := range caCerts {
		if ca.NotAfter.After(m.caEnds) {
			m.caEnds = ca.NotAfter
		}
	}
	m.verifier = NewVerifier(m.pool)
	i.now.Store(m)
	return nil
}

// Run picks up renewed files, and renews the certificate in time, until ctx is done. It passes errors to
// report, if that is not nil, and retries. It reports certificates that expire soon once a day.
func (i *Identity) Run(ctx context.Context, report func(error)) error {
	every := reloadInterval
	if i.volatile {
		every = volatileInterval
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	var warned time.Time
	// A hung disk must not keep the process from stopping.
	var disk stall.Guard
	for {
		if why := i.ending(clock.Now()); why != nil && report != nil && time.Since(warned) > 24*time.Hour {
			warned = time.Now()
			report(why)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		// During a renewal, there is a moment when certificate and key do not
		// match. The next reload then succeeds.
		if err := disk.Do(i.reload); err != nil && report != nil && !errors.Is(err, fs.ErrNotExist) {
			report(err)
		}
	}
}
