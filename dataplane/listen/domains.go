package listen

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/stall"
)

// certificate chooses the certificate for a handshake: the certificate of the requested custom domain name,
// or else the edge's own.
func (s *Server) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if d := s.domain(hello); d != nil {
		if d.Certificate != nil {
			return d.Certificate, nil
		}
		if s.cfg.Keeper != nil {
			if cert := s.cfg.Keeper.ForDomain(hello.Context(), d.Name); cert != nil {
				return cert, nil
			}
		}
	}
	return s.cfg.Certificates(hello)
}

func (s *Server) domain(hello *tls.ClientHelloInfo) *compile.Domain {
	endpoint := ""
	if conn, ok := hello.Conn.(*vpce.Conn); ok && conn.Arrival() != nil {
		endpoint = conn.Arrival().Endpoint
	}
	return s.cfg.Table().Handshake(endpoint, hello.ServerName).Domain
}

// Serve sets the custom domain names for which the Keeper must hold a certificate, replacing the previous
// list. The names must be sorted.
func (k *Keeper) Serve(names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	missing := !k.served
	k.served = true
	for _, name := range names {
		if _, known := k.domains[name]; !known {
			k.domains[name], missing = nil, true
		}
	}
	if missing || len(names) < len(k.domains) {
		for name := range k.domains {
			if _, wanted := slices.BinarySearch(names, name); !wanted {
				delete(k.domains, name)
			}
		}
		// Wake Run, which requests certificates for the new names and deletes the files of the removed
		// ones.
		k.awake()
	}
}

// ForDomain returns the certificate for a custom domain name. If the certificate is still being signed,
// ForDomain waits up to 3 seconds, and returns nil if it has not arrived by then.
func (k *Keeper) ForDomain(ctx context.Context, name string) *tls.Certificate {
	deadline := time.NewTimer(handshakeWait)
	defer deadline.Stop()
	for {
		k.mu.Lock()
		cert, known := k.domains[name]
		changed := k.changed
		k.mu.Unlock()
		if cert != nil || !known {
			return cert
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		case <-deadline.C:
			return nil
		}
	}
}

// renewDomains requests the domain certificates that are missing or about to expire. A failure for one name
// does not stop the others.
func (k *Keeper) renewDomains(ctx context.Context) error {
	k.mu.Lock()
	domains, served := maps.Clone(k.domains), k.served
	k.mu.Unlock()
	if !served {
		// Serve has not supplied the list of domain names yet, so it is too early to tell which certificate
		// files are still needed.
		return nil
	}
	var failed error
	for _, name := range slices.Sorted(maps.Keys(domains)) {
		cert := domains[name]
		if cert == nil {
			cert = k.savedDomain(name)
		}
		if k.due(cert) {
			fresh, err := k.request(ctx, []string{name})
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("domain name %s: %w", name, err))
			} else {
				cert = fresh
				if err := k.saveDomain(name, fresh); err != nil {
					k.log.Warn("can't save the certificate of a domain name", "domain", name, "error", err)
				}
			}
		}
		if cert == nil || cert == domains[name] {
			continue
		}
		k.mu.Lock()
		if _, wanted := k.domains[name]; wanted {
			k.domains[name] = cert
			k.tell()
		}
		k.mu.Unlock()
	}
	k.forgetDomains(domains)
	return failed
}

func (k *Keeper) domainFolder() string { return filepath.Join(k.cfg.Dir, "domains") }

// domainFile returns the file name for a domain's certificate. It replaces the asterisk, which some file
// systems forbid.
func domainFile(name string) string { return strings.Replace(name, "*", "_", 1) + ".pem" }

// savedDomain returns the certificate on disk, nil if there is none for the edge's key.
func (k *Keeper) savedDomain(name string) *tls.Certificate {
	chain, err := stall.Call(&k.disk, func() ([]*x509.Certificate, error) {
		return k.loadChain(filepath.Join(k.domainFolder(), domainFile(name)))
	})
	if err != nil || !k.key.PublicKey.Equal(chain[0].PublicKey) {
		return nil
	}
	return k.certificate(chain)
}

func (k *Keeper) saveDomain(name string, cert *tls.Certificate) error {
	return k.saveChain(filepath.Join(k.domainFolder(), domainFile(name)), cert.Certificate)
}

// forgetDomains deletes the certificate files of all domain names that are not keys of but.
func (k *Keeper) forgetDomains(but map[string]*tls.Certificate) {
	if k.cfg.Dir == "" {
		return
	}
	files, err := stall.Call(&k.disk, func() ([]os.DirEntry, error) { return os.ReadDir(k.domainFolder()) })
	if err != nil {
		return
	}
	keep := map[string]bool{}
	for name := range but {
		keep[domainFile(name)] = true
	}
	for _, f := range files {
		if !keep[f.Name()] {
			// Ignore errors. The removal is retried the next time the domain names change.
			_ = k.disk.Do(func() error {
				k.cfg.Faults.Disk(fault.Modify)
				return os.Remove(filepath.Join(k.domainFolder(), f.Name()))
			})
		}
	}
}
