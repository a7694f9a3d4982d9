package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// The CA is rotated in three steps, and the files are copied to all machines after each step. Every process
// reloads its files, so at every moment all processes trust the CA of every certificate in use.

func nextKeyFile(dir string) string { return filepath.Join(privateDir(dir), "ca-next.key") }

// AddCA creates the successor of the CA in dir, and adds its certificate to ca.pem. The old CA continues to
// sign. Calling AddCA again changes nothing. It returns the names of both CAs.
func AddCA(dir string) (old, next string, err error) {
	ca, err := LoadCA(dir)
	if err != nil {
		return "", "", err
	}
	key, err := LoadOrCreateKey(nextKeyFile(dir))
	if err != nil {
		return "", "", err
	}
	old = ca.cert.Subject.CommonName
	for _, c := range ca.certs {
		if key.PublicKey.Equal(c.PublicKey) {
			return old, c.Subject.CommonName, nil
		}
	}
	der, err := selfSigned(key, nil)
	if err != nil {
		return "", "", err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return "", "", err
	}
	return old, cert.Subject.CommonName, replaceFile(caFile(dir), append(bytes.Clone(ca.pem), encodeCertificates(der)...), 0o644)
}

// Next returns the name of the CA that AddCA created, or "" if there is no successor.
func Next(dir string) (string, error) {
	key, err := readKey(nextKeyFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	_, certs, err := readCertificates(caFile(dir))
	if err != nil {
		return "", err
	}
	at := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return key.PublicKey.Equal(c.PublicKey) })
	if at < 0 {
		return "", fmt.Errorf("%s has no certificate for %s: copy both from the same node", caFile(dir), nextKeyFile(dir))
	}
	return certs[at].Subject.CommonName, nil
}

// UseNextCA makes the CA that AddCA created the signing CA. The roles whose certificates come from this
// directory get new ones within seconds.
func UseNextCA(dir string) error {
	if err := os.Rename(nextKeyFile(dir), caKeyFile(dir)); err != nil {
		return fmt.Errorf("use the next CA: %w", err)
	}
	return nil
}

// DropOldCAs removes all CAs from ca.pem but the one that signs.
func DropOldCAs(dir string) error {
	ca, err := LoadCA(dir)
	if err != nil {
		return err
	}
	var kept [][]byte
	for _, c := range ca.certs {
		if ca.key.PublicKey.Equal(c.PublicKey) {
			kept = append(kept, c.Raw)
		}
	}
	return replaceFile(caFile(dir), encodeCertificates(kept...), 0o644)
}

// Names returns the names of the CAs in ca.pem: first the one that signs.
func (c *CA) Names() []string {
	names := []string{c.cert.Subject.CommonName}
	for _, other := range c.certs {
		if name := other.Subject.CommonName; !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
