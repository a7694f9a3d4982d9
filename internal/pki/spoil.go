package pki

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"time"
)

// Flaw is a defect that Spoil gives a certificate.
type Flaw string

// The flaws.
const (
	Expired   Flaw = "expired"
	WrongName Flaw = "wrong-name"
)

// stranger is the ID in a certificate with the wrong name. No process has this ID, and the certificate's
// role is not valid for a node.
const stranger = "stranger"

// volatileInterval is how often Run reloads the certificate files after Volatile was called for fault
// injection.
const volatileInterval = 250 * time.Millisecond

// Spoil replaces the certificate that Export wrote to dir with a flawed certificate, which the cluster
// rejects. Calling Export again restores a valid one.
func (c *CA) Spoil(dir string, role Role, id string, flaw Flaw) error {
	base := filepath.Join(dir, string(role)+"-"+id)
	switch flaw {
	case Expired:
		return c.issueFiles(base+".pem", base+".key", role, id, loopback(), -time.Minute)
	case WrongName:
		return c.issueFiles(base+".pem", base+".key", RoleEdge, stranger, loopback(), roleLife)
	}
	return fmt.Errorf("flaw %q: must be %s or %s", flaw, Expired, WrongName)
}

// Volatile makes Run reload the files promptly and accept any content, so that a process under test uses a
// flawed certificate. It must be called before Run.
func (i *Identity) Volatile() { i.volatile = true }

// OnFlaw registers a callback. The identity calls it whenever it presents a flawed certificate in a TLS
// handshake with another process of the cluster.
func (i *Identity) OnFlaw(presented func()) { i.onFlaw.Store(&presented) }

// present returns the certificate in m for a TLS handshake with another process of the cluster.
func (i *Identity) present(m *material) *tls.Certificate {
	presented := i.onFlaw.Load()
	if presented == nil {
		return m.cert
	}
	if _, id, _ := roleOfCertificate(m.leaf); id == stranger || m.leaf.NotAfter.Before(time.Now()) {
		(*presented)()
	}
	return m.cert
}
