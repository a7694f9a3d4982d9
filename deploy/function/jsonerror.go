package function

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// expectations translates encoding/json's syntax errors into Lambda's wording. ours is the end of Go's
// message, after "invalid character 'x' ". lambdas is the replacement, in which %s stands for the
// character.
var expectations = []struct{ ours, lambdas string }{
	{"in string", "Illegal unquoted character (%s): has to be escaped using backslash to be included in string value"},
	{"looking for beginning of object key string", "Unexpected character (%s): was expecting double-quote to start field name"},
	{"after object key:value pair", "Unexpected character (%s): was expecting comma to separate Object entries"},
	{"after object key", "Unexpected character (%s): was expecting a colon to separate field name and value"},
	{"after array element", "Unexpected character (%s): was expecting comma to separate Array entries"},
	{"looking for beginning of value", "Unexpected character (%s): expected a valid value (JSON String, Number, Array, Object or token 'null', 'true' or 'false')"},
}

// describeJSONError describes, in Lambda's wording, where and why an event is not valid JSON. It returns "" for
// valid JSON. Authors of mapping templates need this message.
func describeJSONError(payload []byte) string {
	if json.Valid(payload) {
		return ""
	}
	why, at := findJSONError(payload)
	before := payload[:at]
	line, column := 1+bytes.Count(before, []byte("\n")), at-bytes.LastIndexByte(before, '\n')
	return fmt.Sprintf("Could not parse request body into json: Could not parse payload into json: %s\n at [Source: (byte[]); line: %d, column: %d]", why, line, column)
}

// findJSONError returns the cause and the offset of the first error in invalid JSON.
func findJSONError(payload []byte) (why string, at int) {
	// The space makes a last word such as nul a wrong token, instead of an early end.
	text := slices.Concat(payload, []byte(" "))
	err := json.Unmarshal(text, new(json.RawMessage))
	read := text
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		read = text[:syntax.Offset]
	}
	_, size := utf8.DecodeLastRune(read)
	why, at = err.Error(), len(read)-size
	switch {
	case strings.HasPrefix(why, "invalid escape sequence"):
		at = 1 + bytes.LastIndexByte(read[:len(read)-1], '\\')
		if text[at] != 'u' {
			return "Unrecognized character escape " + describeCharacter(text[at:]), at
		}
		at = len(text) - len(bytes.TrimLeft(text[at+1:], "0123456789abcdefABCDEF"))
		return fmt.Sprintf("Unexpected character (%s): expected a hex-digit for character escape sequence",
			describeCharacter(text[at:])), at
	case !strings.HasPrefix(why, "invalid character"):
		return "Unexpected end-of-input", len(payload)
	case strings.Contains(why, "in literal"):
		notLetter := func(c rune) bool { return c|0x20 < 'a' || c|0x20 > 'z' }
		at = len(bytes.TrimRightFunc(text[:at], func(c rune) bool { return !notLetter(c) }))
		word := text[at : at+bytes.IndexFunc(text[at:], notLetter)]
		return fmt.Sprintf("Unrecognized token '%s': was expecting (JSON String, Number, Array, Object or token 'null', 'true' or 'false')",
			word), at
	}
	for _, e := range expectations {
		if strings.HasSuffix(why, e.ours) {
			return fmt.Sprintf(e.lambdas, describeCharacter(text[at:])), at
		}
	}
	return why, at
}

func describeCharacter(text []byte) string {
	c, _ := utf8.DecodeRune(text)
	if c < ' ' {
		return fmt.Sprintf("(CTRL-CHAR, code %d)", c)
	}
	return fmt.Sprintf("'%c' (code %d)", c, c)
}
