package stagelog

import (
	"strings"
	"unicode/utf8"
)

// Format is the format of an access log: text with variables, such as
// {"id":"$context.requestId"}. It is immutable.
type Format struct {
	parts []part
	xml   bool
}

// part is one piece of a log format: either literal text, or the name of a variable without its "$context."
// prefix.
type part struct{ text, variable string }

// absent is the text that is logged for a variable without a value.
const absent = "-"

// CompileFormat compiles a format. Every string is a valid format; an unknown variable never has a value.
func CompileFormat(text string) *Format {
	// Remove a trailing line break, which AWS allows only at the end of a format.
	text = strings.TrimRight(text, "\r\n")
	f := &Format{xml: strings.HasPrefix(strings.TrimSpace(text), "<")}
	for {
		before, rest, found := strings.Cut(text, "$context.")
		if !found {
			return f.literal(text)
		}
		name := variableName(rest)
		if name == "" {
			before += "$context."
		}
		f.literal(before)
		if name != "" {
			f.parts = append(f.parts, part{variable: name})
		}
		text = rest[len(name):]
	}
}

func (f *Format) literal(text string) *Format {
	if text != "" {
		f.parts = append(f.parts, part{text: text})
	}
	return f
}

// variableName returns the variable name at the start of text. A dot or hyphen belongs to the name only if
// more name characters follow. A hyphen is allowed only in user-defined names, such as header names. For
// example, $context.status-$context.path contains two variables.
func variableName(text string) string {
	end := 0
	for end < len(text) {
		c := text[end]
		switch {
		case isWord(c):
		case end == 0 || end+1 == len(text) || !isWord(text[end+1]):
			return text[:end]
		case c == '.':
		case c == '-' && (strings.HasPrefix(text, "authorizer.") || strings.Contains(text[:end], "Override.")):
		default:
			return text[:end]
		}
		end++
	}
	return text
}

func isWord(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_'
}

// Append appends the log line of a request, without a line break. value looks up $context variables. Values
// are escaped for JSON, or for XML if the format begins with an element, so that a value can never
// terminate its field, element or line.
func (f *Format) Append(line []byte, value func(name string) (string, bool)) []byte {
	for i := range f.parts {
		p := &f.parts[i]
		if p.variable == "" {
			line = append(line, p.text...)
			continue
		}
		v, ok := value(p.variable)
		switch {
		case !ok:
			line = append(line, absent...)
		case f.xml:
			line = appendXML(line, v)
		case p.variable == "error.messageString":
			// This value is already a quoted JSON string, so it needs no escaping.
			line = append(line, v...)
		default:
			line = AppendEscaped(line, v)
		}
	}
	return line
}

const hexDigits = "0123456789abcdef"

// AppendEscaped appends v with JSON string escaping, without the surrounding quotes.
func AppendEscaped(line []byte, v string) []byte {
	for _, r := range v {
		switch {
		case r == '"' || r == '\\':
			line = append(line, '\\', byte(r))
		case r == '\n':
			line = append(line, `\n`...)
		case r == '\r':
			line = append(line, `\r`...)
		case r == '\t':
			line = append(line, `\t`...)
		case r < ' ' || r == 0x7f || r >= 0x80 && r < 0xa0:
			line = append(line, '\\', 'u', '0', '0', hexDigits[r>>4], hexDigits[r&15])
		case r == '\u2028':
			line = append(line, `\u2028`...)
		case r == '\u2029':
			line = append(line, `\u2029`...)
		default:
			// An invalid byte becomes U+FFFD.
			line = utf8.AppendRune(line, r)
		}
	}
	return line
}

func appendXML(line []byte, v string) []byte {
	for _, r := range v {
		switch {
		case r == '<':
			line = append(line, "&lt;"...)
		case r == '>':
			line = append(line, "&gt;"...)
		case r == '&':
			line = append(line, "&amp;"...)
		case r == '"':
			line = append(line, "&#34;"...)
		case r == '\'':
			line = append(line, "&#39;"...)
		case r < ' ' || r >= 0x7f && r < 0xa0 || r == '\u2028' || r == '\u2029':
			// XML 1.0 forbids most control characters.
			line = append(line, ' ')
		default:
			line = utf8.AppendRune(line, r)
		}
	}
	return line
}
