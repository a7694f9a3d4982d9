// Package selection compiles the selection patterns of integration responses and the token validation
// patterns of authorizers. The control plane rejects a pattern that does not compile, and the edges match
// with the compiled result, so both agree on which patterns are valid.
package selection

import (
	"regexp"
	"time"

	"github.com/dlclark/regexp2"
)

// Pattern is a compiled pattern. It is safe for concurrent use.
type Pattern struct {
	linear *regexp.Regexp
	// tracking is a backtracking matcher for syntax that Go's regexp lacks. It can take exponential time.
	tracking *regexp2.Regexp
}

// maxTime limits one match by the backtracking matcher. A match that takes longer fails.
const maxTime = 100 * time.Millisecond

// Compile compiles a pattern that has to match a whole text, as with Java's matches. It
// supports Java's lookarounds, atomic groups and backreferences, but no possessive quantifiers.
func Compile(pattern string) (*Pattern, error) {
	// Compile without the anchors first, so that errors quote only what the user wrote.
	if _, err := regexp.Compile(pattern); err != nil {
		if _, other := regexp2.Compile(pattern, regexp2.RE2); other != nil {
			return nil, err
		}
		p, other := regexp2.Compile(`\A(?:`+pattern+`)\z`, regexp2.RE2)
		if other != nil {
			return nil, err
		}
		p.MatchTimeout = maxTime
		return &Pattern{tracking: p}, nil
	}
	whole, err := regexp.Compile(`\A(?:` + pattern + `)\z`)
	if err != nil {
		// The pattern ends inside a \Q quotation, so close it with \E.
		whole, err = regexp.Compile(`\A(?:` + pattern + `\E)\z`)
	}
	return &Pattern{linear: whole}, err
}

// MatchString reports whether the pattern matches the whole text.
func (p *Pattern) MatchString(text string) bool {
	if p.linear != nil {
		return p.linear.MatchString(text)
	}
	ok, err := p.tracking.MatchString(text)
	return ok && err == nil
}
