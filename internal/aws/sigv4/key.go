package sigv4

import "crypto/sha256"

// Key is a signing key for one day, region and service. Its holder can make
// signatures for that scope, and no others.
type Key [32]byte

// DeriveKey derives the signing key for a scope from a secret. The date is written
// as in 20150830.
func DeriveKey(secret, date, region, service string) Key {
	// HMAC hashes keys longer than a block first (RFC 2104), as secrets may be.
	start := []byte("AWS4" + secret)
	if len(start) > sha256.BlockSize {
		sum := sha256.Sum256(start)
		start = sum[:]
	}
	k := mac(start, date)
	for _, part := range []string{region, service, terminator} {
		k = mac(k[:], part)
	}
	return Key(k)
}

// mac computes HMAC-SHA-256 (RFC 2104) on the stack. The key must not be longer
// than a block. mac panics if the message is longer than maxMessage.
func mac[T ~string | ~[]byte](key []byte, message T) [32]byte {
	var inner [sha256.BlockSize + maxMessage]byte
	var outer [sha256.BlockSize + sha256.Size]byte
	for i := range sha256.BlockSize {
		var k byte
		if i < len(key) {
			k = key[i]
		}
		inner[i], outer[i] = k^0x36, k^0x5c
	}
	n := copy(inner[sha256.BlockSize:], message)
	if n < len(message) {
		panic("sigv4: message is too long")
	}
	sum := sha256.Sum256(inner[:sha256.BlockSize+n])
	copy(outer[sha256.BlockSize:], sum[:])
	return sha256.Sum256(outer[:])
}

// maxMessage is the maximum length of a message for mac, in bytes. Every string to sign is shorter, because
// maxScope limits the scope in it.
const maxMessage = 1024
