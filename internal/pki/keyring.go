package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/posternhq/postern/internal/file/textfile"
)

const (
	sealingKeyType = "POSTERN SEALING KEY"
	sealingKeySize = 32
	// maxSealingKeys is the maximum number of encryption keys in one keyring file.
	maxSealingKeys = 16
)

// ErrSealed is wrapped in the error of Open if a secret was encrypted with a key that is not in this
// keyring. That means that the keyring was loaded from a different key file.
var ErrSealed = errors.New("sealed with a key that is not in the file of sealing keys")

// Keyring encrypts secrets that are stored on disk. The control plane has one keyring (CA.Keyring), and
// each role has another for its cache (Identity.Keyring).
//
// The first key in the file encrypts, and every key can decrypt. To rotate, put a new key in front of the
// old ones.
type Keyring struct {
	file string
	keys []sealingKey
}

type sealingKey struct {
	id   string
	aead cipher.AEAD
}

// Keyring returns the keyring that encrypts the secrets in the replicated state, so that the Raft log, its
// snapshots and their backups contain no plaintext secrets. The file is pki/sealing.key in the CA's
// directory, and is created if it is missing. All control-plane nodes need the same file, so copy it
// together with the CA's key.
func (c *CA) Keyring() (*Keyring, error) {
	name := sealingKeyFile(c.dir)
	// If a node's Raft log exists, the key file must exist too, because it is created first. Do not
	// generate a new key in that case: the secrets in the log need the old one.
	logs, _ := filepath.Glob(filepath.Join(c.dir, "nodes", "*", "raft.db"))
	// Earlier releases stored the log under this name.
	old, _ := filepath.Glob(filepath.Join(c.dir, "nodes", "*", "log"))
	if len(logs)+len(old) > 0 && absent(name) {
		return nil, fmt.Errorf("%s is missing, and the secrets in this directory are encrypted with it: %s", name, wayBack)
	}
	k, err := LoadOrCreateKeyring(name)
	if err != nil {
		return nil, advise(err, wayBack)
	}
	return k, nil
}

// KeyIDs returns the ids of all keys.
func (k *Keyring) KeyIDs() (ids []string) {
	for _, key := range k.keys {
		ids = append(ids, key.id)
	}
	return ids
}

// Keyring returns the keyring that encrypts the role's own data on disk. Its file is ROLE-ID.seal next to
// the role's private key, and is created if it is missing. The private key can't be used for this: it
// changes with each renewal of the certificate, and older data must stay readable.
func (i *Identity) Keyring() (*Keyring, error) {
	k, err := LoadOrCreateKeyring(strings.TrimSuffix(i.keyFile, ".key") + ".seal")
	if err != nil {
		return nil, advise(err, "restore the file from a backup; or delete it, and the process creates another key and fetches its snapshot from the cluster again")
	}
	return k, nil
}

// LoadOrCreateKeyring reads a file of sealing keys (PEM, 32 bytes each), or creates
// one with a single key and mode 0600. It never replaces a file. Several processes
// may do so at once: all end up with the same keyring.
func LoadOrCreateKeyring(name string) (*Keyring, error) {
	if absent(name) {
		if err := createFile(name, generateSealingKey(), 0o600); err != nil {
			return nil, err
		}
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("read sealing key: %w", err)
	}
	k, err := parseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("read sealing key %s: %w", name, err)
	}
	k.file = name
	return k, nil
}

// generateSealingKey returns a random key in the format of a keyring's file.
func generateSealingKey() []byte {
	var key [sealingKeySize]byte
	// crypto/rand.Read never fails.
	_, _ = rand.Read(key[:])
	return pem.EncodeToMemory(&pem.Block{Type: sealingKeyType, Bytes: key[:]})
}

func parseKeyring(text []byte) (*Keyring, error) {
	k := &Keyring{}
	for rest := text; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		switch {
		case block.Type != sealingKeyType:
			return nil, fmt.Errorf("a PEM block %.40q, must be %s", block.Type, sealingKeyType)
		case len(block.Bytes) != sealingKeySize:
			return nil, fmt.Errorf("a key of %d bytes, must have %d", len(block.Bytes), sealingKeySize)
		case len(k.keys) == maxSealingKeys:
			return nil, fmt.Errorf("more than %d keys", maxSealingKeys)
		}
		key, err := newSealingKey(block.Bytes)
		if err != nil {
			return nil, err
		}
		k.keys = append(k.keys, key)
	}
	if len(k.keys) == 0 {
		return nil, fmt.Errorf("no PEM block %s", sealingKeyType)
	}
	return k, nil
}

func newSealingKey(key []byte) (sealingKey, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return sealingKey{}, err
	}
	// A random nonce of 96 bits is good for 2^32 secrets (NIST SP 800-38D §8.3).
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return sealingKey{}, err
	}
	sum := sha256.Sum256(append([]byte("postern sealing key 1\x00"), key...))
	return sealingKey{id: hex.EncodeToString(sum[:8]), aead: aead}, nil
}

// KeyID returns the ID of the key that Seal uses.
func (k *Keyring) KeyID() string { return k.keys[0].id }

// Seal encrypts a secret. place names the record and field that store the secret; Open succeeds only if it
// is given the same place.
func (k *Keyring) Seal(secret []byte, place string) (keyID string, box []byte) {
	first := k.keys[0]
	return first.id, first.aead.Seal(nil, nil, secret, []byte(place))
}

// Open decrypts what Seal returned. The error does not contain the secret.
func (k *Keyring) Open(keyID string, box []byte, place string) ([]byte, error) {
	for _, key := range k.keys {
		if key.id != keyID {
			continue
		}
		secret, err := key.aead.Open(nil, nil, box, []byte(place))
		if err != nil {
			return nil, fmt.Errorf("decrypt the secret of %s: it was modified, or sealed for another place", place)
		}
		return secret, nil
	}
	return nil, fmt.Errorf("decrypt the secret of %s, key %.32q: %w %s", place, keyID, ErrSealed, k.file)
}
