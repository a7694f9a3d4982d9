package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/textfile"
)

// The names of the files in a Bundle.
const (
	CAName              = "ca.pem"
	AccessKeyIDName     = "access-key-id"
	SecretAccessKeyName = "secret-access-key"

	caKeyName      = "ca.key"
	sealingKeyName = "sealing.key"
	groupCertName  = "group.pem"
	groupKeyName   = "group.key"
)

// Bundle holds the key files of one role by name. It is stored as a flat directory or as a Kubernetes Secret, and
// running processes only read it.
type Bundle map[string][]byte

// privateDir returns the directory of the cluster's private keys. dir is a node's bundle or a data directory.
func privateDir(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, caKeyName)); err == nil {
		return dir
	}
	return filepath.Join(dir, "pki")
}

// NewNodeBundle creates the CA and the sealing key of a new cluster.
func NewNodeBundle() (Bundle, error) {
	key, keyText, err := generateKey()
	if err != nil {
		return nil, err
	}
	der, err := selfSigned(key, nil)
	if err != nil {
		return nil, err
	}
	return Bundle{CAName: encodeCertificates(der), caKeyName: keyText, sealingKeyName: generateSealingKey()}, nil
}

// NodeBundleFrom returns the CA and the sealing keys that a node's data directory contains.
func NodeBundleFrom(data string) (Bundle, error) {
	bundle := Bundle{}
	for _, name := range []string{caFile(data), caKeyFile(data), sealingKeyFile(data)} {
		content, err := textfile.ReadRaw(name)
		if err != nil {
			return nil, err
		}
		bundle[filepath.Base(name)] = content
	}
	return bundle, nil
}

// generateKey returns a new private key and its PEM encoding.
func generateKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generate a key: %w", err)
	}
	text, err := encodeKey(key)
	return key, text, err
}

// Write stores the files in an existing directory, and replaces each file atomically.
func (b Bundle) Write(dir string) error {
	for _, name := range slices.Sorted(maps.Keys(b)) {
		if err := replaceFile(filepath.Join(dir, name), b[name], 0o600); err != nil {
			return err
		}
	}
	return nil
}

// LoadNodeCA reads the CA from a node's bundle in the directory keys. The node's own certificate is stored in the
// directory data.
func LoadNodeCA(keys, data string) (*CA, error) {
	if missing := Missing(keys); len(missing) > 0 {
		for i, name := range missing {
			missing[i] = filepath.Base(name)
		}
		return nil, fmt.Errorf("%s lacks %s: a node needs the directory `node` that `postern admin keys create` writes",
			keys, strings.Join(missing, ", "))
	}
	ca, err := LoadCA(keys)
	if err != nil {
		return nil, err
	}
	ca.data = data
	return ca, os.MkdirAll(filepath.Join(data, "pki"), 0o700)
}
