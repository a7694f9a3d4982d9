package pki

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
)

// groupUnit is the organizational unit that marks a group credential. Any number of processes of one role share such
// a certificate, and its ID is the name of the group.
const groupUnit = "group"

// GroupOf returns the name of a certificate's group, or "" if the certificate belongs to a single process. It does
// not verify the certificate.
func GroupOf(cert *x509.Certificate) string {
	if !slices.Contains(cert.Subject.OrganizationalUnit, groupUnit) {
		return ""
	}
	_, name, _ := roleOfCertificate(cert)
	return name
}

// Group returns the name of the group whose credential the bundle contains, or "" if it contains none.
func (b Bundle) Group() string {
	certs, err := parseCertificates(groupCertName, b[groupCertName])
	if err != nil {
		return ""
	}
	return GroupOf(certs[0])
}

// IssueGroup returns the bundle of a group of edges or DNS servers. b must be a node's bundle.
func (b Bundle) IssueGroup(role Role, name string) (Bundle, error) {
	caKey, err := parseKey(caKeyName, b[caKeyName])
	if err != nil {
		return nil, err
	}
	certs, err := parseCertificates(CAName, b[CAName])
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return caKey.PublicKey.Equal(c.PublicKey) })
	if at < 0 {
		return nil, fmt.Errorf("%s has no certificate for the key %s", CAName, caKeyName)
	}
	key, keyText, err := generateKey()
	if err != nil {
		return nil, err
	}
	ca := &CA{cert: certs[at], key: caKey}
	der, err := ca.issueRole(role, name, nil, key.Public(), roleLife, groupUnit)
	if err != nil {
		return nil, err
	}
	return Bundle{CAName: b[CAName], groupCertName: encodeCertificates(der), groupKeyName: keyText}, nil
}

// LoadGroupIdentity reads the group credential in dir for the process with the given role and ID.
func LoadGroupIdentity(dir string, role Role, id string) (*Identity, error) {
	if err := checkName(role, id); err != nil {
		return nil, err
	}
	advice := fmt.Sprintf("this process needs the directory `%s` that `postern admin keys create` writes", role)
	identity, err := LoadIdentity(filepath.Join(dir, groupCertName), filepath.Join(dir, groupKeyName), caFile(dir))
	if err != nil {
		return nil, advise(err, advice)
	}
	if identity.role != role {
		return nil, fmt.Errorf("%s contains the keys of the role %s: %s", dir, identity.role, advice)
	}
	return identity, nil
}
