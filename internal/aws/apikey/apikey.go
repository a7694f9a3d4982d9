// Package apikey hashes the values of API keys. Nodes give edges only the hashes, and
// edges hash what a client sends.
package apikey

import (
	"crypto/sha256"
)

// Size is the number of bytes of a hash.
const Size = sha256.Size

// Hash returns the hash of an API key's value. The account and region are hashed too, so hashes do not
// reveal whether two accounts use the same key. Hashes are stored and sent to edges, so this computation
// must never change.
func Hash(account, region, value string) [Size]byte {
	// This buffer stays on the stack.
	b := make([]byte, 0, 256)
	b = append(append(append(b, account...), '/'), region...)
	b = append(append(b, '/'), value...)
	return sha256.Sum256(b)
}
