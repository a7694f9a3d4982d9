package rawjson

import (
	"bytes"
	"encoding/hex"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// unescaped holds the meaning of each byte that may follow a backslash, except for u.
var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

const codeUnitLength = len(`\u0000`)

// codeUnit returns the value of the \u escape with which text begins, or -1.
func codeUnit(text []byte) rune {
	if len(text) < codeUnitLength || text[0] != '\\' || text[1] != 'u' {
		return -1
	}
	var unit [2]byte
	if _, err := hex.Decode(unit[:], text[2:codeUnitLength]); err != nil {
		return -1
	}
	return rune(unit[0])<<8 | rune(unit[1])
}

// Unescape decodes the content of a valid string, and reuses the memory of buffer, which may be nil. Invalid UTF-8 and
// unpaired surrogates become U+FFFD.
func Unescape(buffer, content []byte) []byte {
	if !utf8.Valid(content) {
		content = []byte(string(bytes.Runes(content)))
	}
	out := slices.Grow(buffer[:0], len(content))[:len(content)]
	n := 0
	for i := 0; i < len(content); {
		switch b := content[i]; {
		case b != '\\':
			out[n] = b
			n++
			i++
		case content[i+1] != 'u':
			out[n] = unescaped[content[i+1]]
			n++
			i += 2
		default:
			r := codeUnit(content[i:])
			i += codeUnitLength
			if utf16.IsSurrogate(r) {
				if r = utf16.DecodeRune(r, codeUnit(content[i:])); r != utf8.RuneError {
					i += codeUnitLength
				}
			}
			n += utf8.EncodeRune(out[n:], r)
		}
	}
	return out[:n]
}
