// Package totp computes the codes of MFA devices: six digits that depend on a seed
// and the time, and change every 30 seconds (RFC 6238 with SHA-1). The caller
// decides whether a code may be used twice, and how far a clock may be off.
package totp

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"time"
)

const (
	// period is the length of a time step in seconds.
	period = 30
	digits = 1_000_000
)

// Step returns the number of the time step that contains t.
func Step(t time.Time) int64 { return t.Unix() / period }

// Code returns the code of a time step.
func Code(seed []byte, step int64) string {
	mac := hmac.New(sha1.New, seed)
	// Writing to a hash cannot fail.
	_ = binary.Write(mac, binary.BigEndian, step)
	sum := mac.Sum(nil)
	// This is the dynamic truncation of RFC 4226 §5.3.
	at := sum[len(sum)-1] & 0xf
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[at:])&0x7fffffff%digits)
}
