package policy

import "strings"

// A string from a policy, such as "prod/*/${aws:username}", is compiled in two steps. It is first split
// into tokens: literal text, wildcards and variables. The tokens are then turned into a pattern, which is
// optimized for matching.

type tokenKind uint8

const (
	tokenText tokenKind = iota // literal text
	tokenAny                   // *
	tokenOne                   // ?
	tokenVar                   // ${key} or ${key, 'default'}
)

type token struct {
	kind       tokenKind
	text       string // literal text, or the default of a variable
	key        keyRef
	hasDefault bool
}

// tokenize splits a value into tokens. * and ? are literal unless wildcards is set, and ${ is literal
// unless variables is set.
func tokenize(s string, wildcards, variables bool) []token {
	var out []token
	start := 0
	text := func(end int) {
		if end > start {
			out = appendText(out, s[start:end])
		}
	}
	for i := 0; i < len(s); {
		switch {
		case wildcards && s[i] == '*':
			text(i)
			// Consecutive stars are merged, because matching each would take much longer.
			if len(out) == 0 || out[len(out)-1].kind != tokenAny {
				out = append(out, token{kind: tokenAny})
			}
		case wildcards && s[i] == '?':
			text(i)
			out = append(out, token{kind: tokenOne})
		case variables && strings.HasPrefix(s[i:], "${"):
			text(i)
			t, size := parseVariable(s[i:])
			if t.kind == tokenText {
				out = appendText(out, t.text)
			} else {
				out = append(out, t)
			}
			i += size
			start = i
			continue
		default:
			i++
			continue
		}
		i++
		start = i
	}
	text(len(s))
	return out
}

// appendText appends literal text and merges it with preceding literal text, so
// that an escape such as ${*} does not slow down matching.
func appendText(out []token, s string) []token {
	if n := len(out); n > 0 && out[n-1].kind == tokenText {
		out[n-1].text += s
		return out
	}
	return append(out, token{kind: tokenText, text: s})
}

// parseVariable parses the ${...} at the start of s and returns its length. An
// unclosed one extends to the end of s; Parse rejects such documents.
func parseVariable(s string) (token, int) {
	body := s[2:]
	end := strings.IndexByte(body, '}')
	// A quoted default may itself contain a closing brace.
	if comma := strings.IndexByte(body, ','); comma >= 0 && comma < end {
		quoted := strings.TrimLeft(body[comma+1:], " ")
		if strings.HasPrefix(quoted, "'") {
			if close := strings.Index(quoted[1:], "'}"); close >= 0 {
				size := len(s) - len(quoted) + 1 + close + 2
				key := strings.TrimRight(body[:comma], " ")
				return token{kind: tokenVar, key: newKeyRef(key), text: quoted[1 : 1+close], hasDefault: true}, size
			}
		}
	}
	if end < 0 {
		return token{kind: tokenVar, key: newKeyRef(body)}, len(s)
	}
	switch name := body[:end]; name {
	case "*", "?", "$":
		return token{kind: tokenText, text: name}, end + 3
	default:
		return token{kind: tokenVar, key: newKeyRef(name)}, end + 3
	}
}

// variablesClosed reports whether every ${ has its closing brace.
func variablesClosed(s string) bool {
	for {
		i := strings.Index(s, "${")
		if i < 0 {
			return true
		}
		s = s[i:]
		if strings.IndexByte(s, '}') < 0 {
			return false
		}
		_, size := parseVariable(s)
		s = s[size:]
	}
}

// splitARNTokens splits tokens at the first five colons of their literal text,
// into the parts of an ARN. Colons inside ${...} don't count.
func splitARNTokens(tokens []token) (parts [arnParts][]token, n int) {
	for _, t := range tokens {
		if t.kind == tokenText {
			for n < arnColon {
				i := strings.IndexByte(t.text, ':')
				if i < 0 {
					break
				}
				if i > 0 {
					parts[n] = append(parts[n], token{kind: tokenText, text: t.text[:i]})
				}
				t.text = t.text[i+1:]
				n++
			}
			if t.text == "" {
				continue
			}
		}
		parts[n] = append(parts[n], t)
	}
	return parts, n + 1
}

// resolve returns the value of a variable in a request, and false if it has none.
func (t *token) resolve(r *Request) (string, bool) {
	return (&memo{request: r}).textOf(t)
}
