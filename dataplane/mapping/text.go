package mapping

import (
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// Text decodes a non-binary body as the gateway does: as UTF-8, with U+FFFD replacing malformed bytes. A
// valid body is returned without copying.
func Text(body []byte) []byte {
	if utf8.Valid(body) {
		return body
	}
	text, err := unicode.UTF8.NewDecoder().Bytes(body)
	if err != nil {
		// This is unreachable, because the decoder replaces invalid bytes instead of failing.
		return nil
	}
	return text
}

// text calls Text on the body of the request or response, and sets Damaged if the body changed.
func (in *Input) text(body []byte) []byte {
	text := Text(body)
	if len(text) > 0 && &text[0] != &body[0] {
		in.Damaged = true
	}
	return text
}

// Unfinished returns the number of trailing bytes that may be an incomplete character.
func Unfinished(text []byte) int {
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		if end := text[len(text)-n:]; utf8.RuneStart(end[0]) {
			if utf8.FullRune(end) {
				return 0
			}
			return n
		}
	}
	return 0
}
