package ec2kind

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// DerivedID returns an ID that depends only on its arguments, for a resource that is not stored.
func DerivedID(prefix string, of ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(append(of, prefix), "\x00")))
	return prefix + "-0" + hex.EncodeToString(sum[:8])
}
