package template

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode/utf16"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// utilObject is $util.
type utilObject struct{}

func (utilObject) property(*state, string) any  { return nil }
func (utilObject) entries(*state) *jsonpath.Map { return nil }

func (utilObject) call(s *state, name string, args []any) (any, error) {
	if len(args) != 1 {
		return nil, nil
	}
	text, err := s.text(args[0])
	if err != nil {
		return nil, err
	}
	if err := s.built(len(text)); err != nil {
		return nil, err
	}
	switch name {
	case "escapeJavaScript/1":
		return escapeJavaScript(text), nil
	case "parseJson/1":
		v, err := jsonpath.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("$util.parseJson: %w", err)
		}
		return v, nil
	case "urlEncode/1":
		return urlEncode(text), nil
	case "urlDecode/1":
		return urlDecode(text)
	case "base64Encode/1":
		return base64.StdEncoding.EncodeToString([]byte(text)), nil
	case "base64Decode/1":
		decoded, err := base64.StdEncoding.WithPadding(base64.NoPadding).DecodeString(strings.TrimRight(text, "="))
		if err != nil {
			return nil, fmt.Errorf("$util.base64Decode: %w", err)
		}
		return string(decoded), nil
	}
	return nil, nil
}

const hexDigits = "0123456789ABCDEF"

// escapeJavaScript escapes single and double quotes, slashes, and all non-ASCII characters.
func escapeJavaScript(text string) string {
	b := make([]byte, 0, len(text)+len(text)/8+8)
	for _, r := range text {
		switch {
		case r == '"' || r == '\'' || r == '\\' || r == '/':
			b = append(b, '\\', byte(r))
		case r >= ' ' && r < 0x7f:
			b = append(b, byte(r))
		case r < 0x80 && strings.ContainsRune("\b\f\n\r\t", r):
			b = append(b, '\\', "bfnrt"[strings.IndexRune("\b\f\n\r\t", r)])
		case r == 0x7f:
			b = append(b, byte(r))
		default:
			for _, u := range utf16.AppendRune(nil, r) {
				b = append(b, '\\', 'u', hexDigits[u>>12], hexDigits[u>>8&15], hexDigits[u>>4&15], hexDigits[u&15])
			}
		}
	}
	return string(b)
}

// urlEncode implements Java's URLEncoder, which uses form encoding: a space becomes a plus sign.
func urlEncode(text string) string {
	var b strings.Builder
	for i := range len(text) {
		switch c := text[i]; {
		case isLetter(c) || isDigit(c) || strings.IndexByte(".-*_", c) >= 0:
			b.WriteByte(c)
		case c == ' ':
			b.WriteByte('+')
		default:
			b.Write([]byte{'%', hexDigits[c>>4], hexDigits[c&15]})
		}
	}
	return b.String()
}

func urlDecode(text string) (any, error) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '+':
			b.WriteByte(' ')
		case '%':
			if i+2 >= len(text) {
				return nil, fmt.Errorf("$util.urlDecode: %q ends within an escape", text)
			}
			high, low := strings.IndexByte(hexDigits, upper(text[i+1])), strings.IndexByte(hexDigits, upper(text[i+2]))
			if high < 0 || low < 0 {
				return nil, fmt.Errorf("$util.urlDecode: %q is not an escape", text[i:i+3])
			}
			b.WriteByte(byte(high<<4 | low))
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), nil
}

func upper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}
