package policy

import "strings"

// arnHead matches the first five parts of an ARN (arn:partition:service:region:account) one by one, so that a wildcard
// can't match across parts. If ARNs were matched as whole strings, a client could imitate the account and API of a
// pattern with a path such as /:111122223333:abc/. A pattern whose first five parts are literal needs no arnHead.
type arnHead struct {
	// prefix contains the leading parts that are literal, with their colons.
	prefix string
	parts  []arnHeadPart
}

// arnHeadPart matches the text up to the next delimiter.
type arnHeadPart struct {
	pattern
	delimiter byte
}

// newARNHead compiles the first five of the parts.
func newARNHead(parts [arnParts][]token) *arnHead {
	var h arnHead
	for i, tokens := range parts[:arnColon] {
		p := newPattern(tokens)
		if h.parts == nil {
			if p.exact {
				h.prefix += p.prefix + ":"
				continue
			}
			h.parts = make([]arnHeadPart, 0, arnColon-i)
		}
		h.parts = append(h.parts, arnHeadPart{p, ':'})
	}
	return &h
}

// parseARNHead compiles up to five parts without policy variables. Missing parts match anything.
func parseARNHead(text string) *arnHead {
	parts, n := splitARNTokens(tokenize(text, true, false))
	for ; n < arnColon; n++ {
		parts[n] = []token{{kind: tokenAny}}
	}
	return newARNHead(parts)
}

// matchLength returns the length of an ARN's head, or -1 if the ARN does not match.
func (h *arnHead) matchLength(arn string, m *memo) int {
	if !hasPrefix(arn, h.prefix) {
		return -1
	}
	at := len(h.prefix)
	for i := range h.parts {
		part := &h.parts[i]
		n := strings.IndexByte(arn[at:], part.delimiter)
		if n < 0 || !part.matchesEverything() && !part.match(arn[at:at+n], m) {
			return -1
		}
		at += n + 1
	}
	return at
}

// splitARNHead splits an ARN pattern at its fifth colon, even if that is inside a ${...}. If the pattern has fewer
// colons, all of it is returned as head, and whole is false.
func splitARNHead(text string) (head, path string, whole bool) {
	end := 0
	for range arnColon {
		i := strings.IndexByte(text[end:], ':')
		if i < 0 {
			return text, "", false
		}
		end += i + 1
	}
	return text[:end-1], text[end:], true
}

// compileARN compiles a value of an Arn operator. It returns false if the value has fewer than six parts.
func (c *compiler) compileARN(text string) (pattern, bool) {
	head, path, whole := splitARNHead(text)
	switch {
	case !whole:
		return pattern{}, false
	case c.variables && strings.Contains(head, "${"):
		tokens := tokenize(text, true, true)
		parts, n := splitARNTokens(tokens)
		p := newPattern(parts[arnColon])
		p.head = newARNHead(parts)
		p.hasVariables = containsToken(tokens, tokenVar)
		return p, n == arnParts
	case !strings.Contains(head, "*") && !strings.Contains(head, "?"):
		return parsePattern(text, true, c.variables), true
	}
	p := parsePattern(path, true, c.variables)
	p.head = c.sharedARNHead(head)
	return p, true
}

func (c *compiler) sharedARNHead(text string) *arnHead {
	if c.heads[text] == nil {
		putInMap(&c.heads, text, parseARNHead(text))
	}
	return c.heads[text]
}
