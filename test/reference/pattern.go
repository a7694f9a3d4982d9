package reference

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// character is one character of a pattern. A character from the value of a
// variable is literal and never separates the parts of an ARN.
type character struct {
	star, one bool
	inserted  bool
	text      string
}

// characters splits s into its characters. Each invalid UTF-8 byte counts as one character.
func characters(s string) []string { return strings.Split(s, "") }

// wildcards returns the pattern for text with the wildcards * and ?, and
// without variables.
func wildcards(s string) []character {
	out := make([]character, 0, len(s))
	for _, c := range characters(s) {
		out = append(out, character{star: c == "*", one: c == "?", text: c})
	}
	return out
}

func literal(s string, inserted bool) []character {
	out := make([]character, 0, len(s))
	for _, c := range characters(s) {
		out = append(out, character{text: c, inserted: inserted})
	}
	return out
}

// lazily returns a function that compiles a regular expression on the first call and returns it. Programs that import
// this package rarely use all of its regular expressions.
func lazily(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// variable matches ${key} or ${key, 'default'}.
var variable = lazily(`^\$\{([^},]*?)(?: *, *'(.*?)')?\}`)

// Keys that hold lists can't be variables.
var lists = map[string]bool{
	"aws:principalorgpaths":              true,
	"aws:tagkeys":                        true,
	"aws:calledvia":                      true,
	"aws:principalservicenameslist":      true,
	"aws:sourceorgpaths":                 true,
	"aws:resourceorgpaths":               true,
	"cognito-identity.amazonaws.com:amr": true,
}

// pattern returns s with its variables replaced. It returns false if a variable has no value.
func (e *evaluation) pattern(s string, wild bool) ([]character, bool) {
	if !e.variables {
		if wild {
			return wildcards(s), true
		}
		return literal(s, false), true
	}
	var out []character
	for s != "" {
		at := strings.Index(s, "${")
		plain := s
		if at >= 0 {
			plain = s[:at]
		}
		if wild {
			out = append(out, wildcards(plain)...)
		} else {
			out = append(out, literal(plain, false)...)
		}
		if s = s[len(plain):]; s == "" {
			break
		}
		m := variable().FindStringSubmatchIndex(s)
		if m == nil {
			return nil, false
		}
		name := strings.ToLower(s[m[2]:m[3]])
		switch {
		case name == "*" || name == "?" || name == "$":
			out = append(out, literal(name, true)...)
		case len(e.context[name]) == 1 && !lists[name]:
			out = append(out, literal(e.context[name][0], true)...)
		case m[4] >= 0:
			out = append(out, literal(s[m[4]:m[5]], true)...)
		default:
			return nil, false
		}
		s = s[m[1]:]
	}
	return out, true
}

// split splits a pattern at its first five colons.
func split(p []character) [][]character {
	var parts [][]character
	start := 0
	for i, c := range p {
		if c.text == ":" && !c.inserted && len(parts) < 5 {
			parts = append(parts, p[start:i])
			start = i + 1
		}
	}
	return append(parts, p[start:])
}

// glob reports whether text matches the pattern. After each character of the
// pattern, matched holds which prefixes of text match the pattern so far.
func glob(p []character, text string) bool {
	s := characters(text)
	// Before the first star, each character of the pattern has only one position to match.
	for len(p) > 0 && !p[0].star {
		if len(s) == 0 || !p[0].one && p[0].text != s[0] {
			return false
		}
		p, s = p[1:], s[1:]
	}
	matched := make([]bool, len(s)+1)
	matched[0] = true
	next := make([]bool, len(s)+1)
	for _, c := range p {
		if !slices.Contains(matched, true) {
			return false
		}
		clear(next)
		for i := range next {
			switch {
			case c.star:
				next[i] = matched[i] || i > 0 && next[i-1]
			case i > 0 && (c.one || c.text == s[i-1]):
				next[i] = matched[i-1]
			}
		}
		matched, next = next, matched
	}
	return matched[len(s)]
}

// text returns a pattern without wildcards as a string.
func text(p []character) string {
	var b strings.Builder
	for _, c := range p {
		b.WriteString(c.text)
	}
	return b.String()
}
