package policy

import (
	"encoding/binary"
	"math/bits"
	"strings"
	"unsafe"
)

const (
	wordSize = 8
	// lowBits and highBits have the lowest and the highest bit of each byte set.
	lowBits  = 0x0101010101010101
	highBits = 0x8080808080808080
)

// loadUint64 returns the eight bytes of s that begin at offset i. The caller must ensure that s contains them.
func loadUint64(s string, i int) uint64 {
	return binary.LittleEndian.Uint64((*[wordSize]byte)(unsafe.Add(unsafe.Pointer(unsafe.StringData(s)), i))[:])
}

// lastWord returns the last eight bytes of s. A shorter string is padded with zeros in front.
func lastWord(s string) (word uint64) {
	if len(s) >= wordSize {
		return loadUint64(s, len(s)-wordSize)
	}
	for i := range len(s) {
		word = word>>8 | uint64(s[i])<<56
	}
	return word
}

// wordAt returns the eight bytes of s that begin at offset i, padded with zeros. i must be less than len(s).
func wordAt(s string, i int) uint64 {
	if missing := i + wordSize - len(s); missing > 0 {
		return lastWord(s) >> (8 * uint(missing) % 64)
	}
	return loadUint64(s, i)
}

// hasPrefix is strings.HasPrefix for the short strings of a request. It compares two words in each step, and calls no
// other function, so it needs fewer instructions than the runtime's comparison does below 64 bytes.
func hasPrefix(s, prefix string) bool {
	n := len(prefix)
	if len(s) < n {
		return false
	}
	if n < wordSize {
		for i := range n {
			if s[i] != prefix[i] {
				return false
			}
		}
		return true
	}
	// Begin at the end, where ARNs and paths differ.
	for ; n > 2*wordSize; n -= 2 * wordSize {
		if loadUint64(s, n-wordSize) != loadUint64(prefix, n-wordSize) || loadUint64(s, n-2*wordSize) != loadUint64(prefix, n-2*wordSize) {
			return false
		}
	}
	// At most two words remain. They may overlap each other and the bytes that were already compared.
	second := max(n-wordSize, 0)
	return loadUint64(s, second) == loadUint64(prefix, second) && loadUint64(s, 0) == loadUint64(prefix, 0)
}

// sameString reports whether a and b are equal.
func sameString(a, b string) bool { return len(a) == len(b) && hasPrefix(a, b) }

// hasSuffix is strings.HasSuffix, built on hasPrefix.
func hasSuffix(s, suffix string) bool {
	at := len(s) - len(suffix)
	return suffix == "" || at >= 0 && hasPrefix(s[at:], suffix)
}

// indexOf is strings.Index for the short strings of a request, and a piece that is not empty. It tests two bytes of the
// piece at eight positions in each step, whereas the standard library tests one position, or stops at every slash.
func indexOf(s, piece string) int {
	const maxLength = 256
	// lastStep is the first of the last eight positions at which the piece can begin.
	lastStep := len(s) - len(piece) + 1 - wordSize
	if lastStep < 0 || len(s) > maxLength {
		return strings.Index(s, piece)
	}
	// The outer bytes of a piece are often separators, so prefer the bytes next to them.
	first := min(len(piece)/4, 1)
	second := len(piece) - 1 - first
	wantFirst := uint64(piece[first]) * lowBits
	wantSecond := uint64(piece[second]) * lowBits
	for step := 0; ; step = min(step+wordSize, lastStep) {
		differences := (loadUint64(s, step+first) ^ wantFirst) | (loadUint64(s, step+second) ^ wantSecond)
		// This marks every zero byte, and possibly some bytes after one.
		for zeros := (differences - lowBits) &^ differences & highBits; zeros != 0; zeros &= zeros - 1 {
			if at := step + bits.TrailingZeros64(zeros)/8; hasPrefix(s[at:], piece) {
				return at
			}
		}
		if step == lastStep {
			return -1
		}
	}
}
