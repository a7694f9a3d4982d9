package policy

import (
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxFolded is the length up to which a request's value is folded and looked up. It is the limit of a tag's value.
const maxFolded = 256

// appendFolded appends s with each character replaced by the smallest one that equals it when case is ignored. Two
// strings have the same folded form exactly if strings.EqualFold holds. Folding never lengthens valid UTF-8.
func appendFolded(b []byte, s string) []byte {
	for ; len(s) >= wordSize && loadUint64(s, 0)&highBits == 0; s = s[wordSize:] {
		b = binary.LittleEndian.AppendUint64(b, foldASCII(loadUint64(s, 0)))
	}
	for _, c := range s {
		switch {
		case c >= 'a' && c <= 'z':
			b = append(b, byte(c-'a'+'A'))
		case c < utf8.RuneSelf:
			b = append(b, byte(c))
		default:
			smallest := c
			for other := unicode.SimpleFold(c); other != c; other = unicode.SimpleFold(other) {
				smallest = min(smallest, other)
			}
			b = utf8.AppendRune(b, smallest)
		}
	}
	return b
}

// foldASCII folds eight ASCII characters.
func foldASCII(word uint64) uint64 {
	// The first sum overflows into a byte's high bit from 'a' on, and the second after 'z'.
	isLower := (word + (0x80-'a')*lowBits) &^ (word + (0x7f-'z')*lowBits) & highBits
	return word ^ isLower>>2
}

func foldString(s string) string { return unsafeString(appendFolded(make([]byte, 0, len(s)), s)) }

// parseFoldedPattern compiles a value without wildcards that is compared ignoring case.
func parseFoldedPattern(s string, variables bool) pattern {
	p := parsePattern(s, false, variables)
	p.ignoresCase = true
	p.prefix = foldString(p.prefix)
	p.suffix = foldString(p.suffix)
	for i := range p.tokens {
		if t := &p.tokens[i]; t.kind == tokenText {
			t.text = foldString(t.text)
		}
	}
	return p
}

// matchFold is match for a pattern that ignores case. s need not be folded.
func (p *pattern) matchFold(s string, m *memo) bool {
	if p.exact && s == p.prefix {
		return true
	}
	s, ok := cutPrefixFold(s, p.prefix)
	for i := 0; ok && i < len(p.tokens); i++ {
		text, resolved := m.textOf(&p.tokens[i])
		if !resolved {
			return false
		}
		s, ok = cutPrefixFold(s, text)
	}
	if ok {
		s, ok = cutPrefixFold(s, p.suffix)
	}
	return ok && s == ""
}

// cutPrefixFold is strings.CutPrefix, ignoring case. The two cases of a letter may have different lengths in UTF-8.
func cutPrefixFold(s, prefix string) (string, bool) {
	for s != "" && prefix != "" {
		n, prefixN := wordSize, wordSize
		var equal bool
		switch {
		case min(len(s), len(prefix)) >= wordSize && (loadUint64(s, 0)|loadUint64(prefix, 0))&highBits == 0:
			equal = foldASCII(loadUint64(s, 0)) == foldASCII(loadUint64(prefix, 0))
		case s[0]|prefix[0] < utf8.RuneSelf:
			n, prefixN = 1, 1
			equal = s[0] == prefix[0] || foldASCII(uint64(s[0])) == foldASCII(uint64(prefix[0]))
		default:
			_, n = utf8.DecodeRuneInString(s)
			_, prefixN = utf8.DecodeRuneInString(prefix)
			equal = strings.EqualFold(s[:n], prefix[:prefixN])
		}
		if !equal {
			return "", false
		}
		s = s[n:]
		prefix = prefix[prefixN:]
	}
	return s, prefix == ""
}

// matchFold is match for patterns that ignore case.
func (t *patternTable) matchFold(s string, m *memo, wanted uint64) (hits uint64) {
	switch {
	case !t.usesIndex:
	case len(s) <= wordSize && lastWord(s)&highBits == 0:
		var buffer [wordSize]byte
		binary.LittleEndian.PutUint64(buffer[:], foldASCII(lastWord(s)))
		return t.match(unsafeString(buffer[wordSize-len(s):]), m, wanted)
	case len(s) <= maxFolded && utf8.ValidString(s):
		var buffer [maxFolded]byte
		return t.match(unsafeString(appendFolded(buffer[:0], s)), m, wanted)
	}
	for _, list := range t.lists {
		if list.rules&wanted != 0 && list.set.matchEach(s, m) {
			hits |= list.rules
		}
	}
	return hits
}
