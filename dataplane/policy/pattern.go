package policy

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// pattern is a compiled action, resource or condition value. Most patterns contain only text and stars, such as a*b*c.
// They are stored as a prefix (a), inner pieces (b) and a suffix (c), and matched with plain string searches.
type pattern struct {
	// head matches the first parts of an ARN if they contain wildcards. The other fields then match the rest of the ARN.
	head   *arnHead
	prefix string
	suffix string
	// exact is true if the pattern is only its prefix, and prefixOnly if it is its prefix and a star.
	exact, prefixOnly bool
	// hasVariables is true if tokens or head contain policy variables.
	hasVariables bool
	// ignoresCase is true if the pattern's literal text is folded. Such a pattern has no wildcards.
	ignoresCase bool
	inner       []string
	// tokens replaces inner in a pattern with ? or policy variables.
	tokens []token
	// source is the pattern as written. It identifies a pattern that several statements repeat.
	source string
}

var matchAllPattern = pattern{prefixOnly: true}

// parsePattern is newPattern(tokenize(…)), but does not allocate tokens if s
// has neither ? nor variables.
func parsePattern(s string, wildcards, variables bool) pattern {
	if wildcards && strings.IndexByte(s, '?') >= 0 || variables && strings.Contains(s, "${") {
		return newPattern(tokenize(s, wildcards, variables))
	}
	star := -1
	if wildcards {
		star = strings.IndexByte(s, '*')
	}
	if star < 0 {
		return pattern{exact: true, prefix: s}
	}
	p := pattern{prefix: s[:star]}
	for s = s[star+1:]; s != ""; s = s[star+1:] {
		if star = strings.IndexByte(s, '*'); star < 0 {
			p.suffix = s
			break
		}
		if star > 0 {
			p.inner = append(p.inner, s[:star])
		}
	}
	p.prefixOnly = p.suffix == "" && len(p.inner) == 0
	return p
}

func newPattern(tokens []token) pattern {
	var p pattern
	if len(tokens) > 0 && tokens[0].kind == tokenText {
		p.prefix = tokens[0].text
		tokens = tokens[1:]
	}
	if len(tokens) == 0 {
		p.exact = true
		return p
	}
	if last := tokens[len(tokens)-1]; last.kind == tokenText {
		p.suffix = last.text
		tokens = tokens[:len(tokens)-1]
	}
	p.hasVariables = containsToken(tokens, tokenVar)
	if p.hasVariables || containsToken(tokens, tokenOne) {
		p.tokens = tokens
		return p
	}
	// The remaining tokens alternate between a star and text.
	p.inner = appendTexts(nil, tokens)
	p.prefixOnly = p.suffix == "" && len(p.inner) == 0
	return p
}

func containsToken(tokens []token, kind tokenKind) bool {
	return slices.ContainsFunc(tokens, func(t token) bool { return t.kind == kind })
}

func appendTexts(texts []string, tokens []token) []string {
	for i := range tokens {
		if tokens[i].kind == tokenText {
			texts = append(texts, tokens[i].text)
		}
	}
	return texts
}

func (p *pattern) matchesEverything() bool {
	return p.prefixOnly && p.prefix == "" && p.head == nil
}

// literalPrefix returns literal text with which every match begins.
func (p *pattern) literalPrefix() string {
	if p.head != nil {
		return p.head.prefix
	}
	return p.prefix
}

// literalSuffix returns literal text with which every match ends.
func (p *pattern) literalSuffix() string {
	if p.exact {
		return p.prefix
	}
	return p.suffix
}

// appendLiterals appends the pieces of literal text that every match contains. The first piece is the literalPrefix.
func (p *pattern) appendLiterals(literals []string) []string {
	if p.head != nil {
		literals = append(literals, p.head.prefix)
		for i := range p.head.parts {
			literals = p.head.parts[i].appendLiterals(literals)
		}
	}
	literals = append(literals, p.prefix, p.suffix)
	literals = append(literals, p.inner...)
	return appendTexts(literals, p.tokens)
}

// match reports whether the whole of s matches. Values of variables come from m, which may be nil if the pattern has
// none. They are always literal. If a variable has no value, the pattern matches nothing.
func (p *pattern) match(s string, m *memo) bool {
	if p.head != nil {
		n := p.head.matchLength(s, m)
		if n < 0 {
			return false
		}
		s = s[n:]
	}
	switch {
	case p.prefixOnly:
		return hasPrefix(s, p.prefix)
	case p.ignoresCase:
		return p.matchFold(s, m)
	case p.exact:
		return sameString(s, p.prefix)
	case len(s) < len(p.prefix)+len(p.suffix) || !hasSuffix(s, p.suffix) || !hasPrefix(s, p.prefix):
		return false
	}
	s = s[len(p.prefix) : len(s)-len(p.suffix)]
	if p.tokens != nil {
		return matchTokens(p.tokens, s, m)
	}
	for _, piece := range p.inner {
		i := indexOf(s, piece)
		if i < 0 {
			return false
		}
		s = s[i+len(piece):]
	}
	return true
}

// matchTokens reports whether s matches a tokenized wildcard pattern. After a mismatch it backtracks only
// to the most recent star, which then consumes one more character. The cost is therefore at most the
// pattern's length times len(s). A ? matches a UTF-8 sequence, or one byte that is not valid UTF-8.
func matchTokens(tokens []token, s string, m *memo) bool {
	// afterStar is the index of the token after the most recent star, and retry is the input that the star has left.
	afterStar := -1
	retry := ""
	for at := 0; ; at++ {
		switch {
		case at == len(tokens):
			if s == "" || at == afterStar {
				return true
			}
		case tokens[at].kind == tokenAny:
			afterStar = at + 1
			retry = s
			continue
		case tokens[at].kind == tokenOne:
			if s == "" {
				return false
			}
			s = skipCharacter(s)
			if at == afterStar {
				// *? is the same as ?*, after which the following text can be searched for.
				afterStar++
				retry = s
			}
			continue
		default:
			text, ok := m.textOf(&tokens[at])
			if !ok {
				return false
			}
			// A search must not find a variable's invalid UTF-8 inside a character.
			if at == afterStar && text != "" && utf8.RuneStart(text[0]) {
				i := indexOf(s, text)
				if i < 0 {
					return false
				}
				retry = s[i:]
				s = retry[len(text):]
				continue
			}
			if hasPrefix(s, text) {
				s = s[len(text):]
				continue
			}
		}
		if retry == "" {
			return false
		}
		retry = skipCharacter(retry)
		s = retry
		at = afterStar - 1
	}
}

func skipCharacter(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return s[size:]
}
