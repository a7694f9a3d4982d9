// Package apikey hashes the values of API keys. Nodes give edges only the hashes, and
// edges hash what a client sends.
package apikey

import (
	"crypto/sha256"
)

// Size is the number of bytes of a hash.
const Size = sha256.Size

// Hash returns the hash of a value. Account and region are part of it, so hashes don't
// tell whether two accounts use the same value. The result is stored and sent, so it
// must never change.
func Hash(account, region, value string) [Size]byte {
	// This buffer stays on the stack.
	b := make([]byte, 0, 256)
	b = append(append(append(b, account...), '/'), region...)
	b = append(append(b, '/'), value...)
	return sha256.Sum256(b)
}
