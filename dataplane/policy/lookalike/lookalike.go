// Package lookalike finds the characters that wikis, chats and word processors substitute for
// ASCII: typographic quotes, dashes, and no-break or zero-width spaces. They are hard or impossible
// to see, so an error about text that contains one must name it. It also finds the syntax that only
// looks like JSON: trailing commas, comments and Markdown fences. EditDistance finds misspelt names.
//
// The package never replaces a character, because AWS does not either. It serves policies, YAML and
// JSON documents, and the command line. It is located here because package policy imports nothing
// from internal.
package lookalike

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Char is a lookalike character within a string.
type Char struct {
	Rune rune
	// Offset is the character's position in the string, in bytes.
	Offset int
}

// class is the kind of ASCII character that a lookalike is mistaken for.
type class int

const (
	none class = iota
	doubleQuote
	singleQuote
	dash
	space
	invisible
)

var fixes = map[class]string{
	doubleQuote: `write a plain " instead`,
	singleQuote: "write a plain ' instead",
	dash:        "write plain hyphens instead",
	space:       "write a plain space instead",
	invisible:   "delete it",
}

// classify returns the class and the name of a character.
func classify(r rune) (class, string) {
	switch {
	case r < utf8.RuneSelf:
		return none, ""
	case strings.ContainsRune("\u201c\u201d\u201e\u201f\u00ab\u00bb\u2033\uff02", r):
		return doubleQuote, "a typographic quote"
	case strings.ContainsRune("\u2018\u2019\u201a\u201b\u2039\u203a\u2032\uff07", r):
		return singleQuote, "a typographic quote"
	case r == '\u2011':
		return dash, "a non-breaking hyphen"
	case r == '\u2013':
		return dash, "an en dash"
	case r == '\u2014':
		return dash, "an em dash"
	case r == '\u2212' || unicode.Is(unicode.Pd, r):
		return dash, "a typographic dash"
	case r == '\u00a0' || r == '\u202f' || r == '\u2007':
		return space, "a no-break space"
	case unicode.Is(unicode.Zs, r):
		return space, "a typographic space"
	case r == '\u200b' || r == '\u2060' || r == '\ufeff':
		return invisible, "a zero-width space"
	case r == '\u00ad':
		return invisible, "a soft hyphen"
	case unicode.Is(unicode.Cf, r):
		return invisible, "an invisible character"
	}
	return none, ""
}

// String names the character and the fix, in ASCII: "a zero-width space (U+200B); delete it".
func (c Char) String() string {
	class, name := classify(c.Rune)
	return fmt.Sprintf("%s (%U); %s", name, c.Rune, fixes[class])
}

// Position returns the character's line and column in the string in which it was found. Both count
// from 1.
func (c Char) Position(s string) (line, column int) { return positionAfter(s[:c.Offset]) }

func positionAfter(before string) (line, column int) {
	lineStart := strings.LastIndexByte(before, '\n') + 1
	return strings.Count(before, "\n") + 1, utf8.RuneCountInString(before[lineStart:]) + 1
}

// Find returns the first lookalike in s. Use it to explain why s was rejected.
func Find(s string) (Char, bool) {
	for i, r := range s {
		if class, _ := classify(r); class != none {
			return Char{Rune: r, Offset: i}, true
		}
	}
	return Char{}, false
}

// Misplaced returns the first lookalike in s that is almost certainly an accident, because s is an
// identifier, a key or a flag rather than prose. Use it to reject input that would otherwise be
// accepted with the wrong meaning. Text that contains other non-ASCII characters counts as prose.
func Misplaced(s string) (Char, bool) {
	first, found := Find(s)
	if !found || strings.ContainsFunc(s, isOtherNonASCII) {
		return Char{}, false
	}
	oneWord := !strings.Contains(s, " ")
	initial, _ := utf8.DecodeRuneInString(s)
	initialClass, _ := classify(initial)
	flagLike := initial == '-' || initialClass == dash

	for i, r := range s[first.Offset:] {
		i += first.Offset
		atStart := i == 0 || strings.IndexByte("=:,", s[i-1]) >= 0
		atEnd := i+utf8.RuneLen(r) == len(s)
		misplaced := false
		switch class, _ := classify(r); class {
		case invisible:
			misplaced = true
		case space:
			misplaced = atStart || atEnd || flagLike && oneWord
		case doubleQuote, singleQuote:
			misplaced = oneWord && (atStart || atEnd)
		case dash:
			// Identifiers are in lower case, unlike names such as "Dev–Test".
			misplaced = oneWord && (flagLike || unicode.IsLower(initial))
		}
		if misplaced {
			return Char{Rune: r, Offset: i}, true
		}
	}
	return Char{}, false
}

func isOtherNonASCII(r rune) bool {
	class, _ := classify(r)
	return r >= utf8.RuneSelf && class == none
}

// InJSON returns the lookalike that explains a JSON syntax error at a byte offset. That is either
// the character that contains this byte, or an earlier typographic quote on the same line, which
// may have been meant to close a string.
func InJSON(text []byte, offset int) (Char, bool) {
	offset = min(max(offset, 0), len(text))
	for offset > 0 && offset < len(text) && !utf8.RuneStart(text[offset]) {
		offset--
	}
	r, _ := utf8.DecodeRune(text[offset:])
	if class, _ := classify(r); class != none {
		return Char{Rune: r, Offset: offset}, true
	}
	for offset > 0 && text[offset-1] != '\n' {
		r, size := utf8.DecodeLastRune(text[:offset])
		offset -= size
		if class, _ := classify(r); class == doubleQuote {
			return Char{Rune: r, Offset: offset}, true
		}
	}
	return Char{}, false
}

// Note returns a remark that names the character and its position in s, to be appended to an error.
func (c Char) Note(s string) string {
	line, column := c.Position(s)
	return fmt.Sprintf("; at line %d, column %d is %s", line, column, c)
}

// ExplainJSON adds a Note to a syntax error that encoding/json returned for text, if a lookalike or
// stray syntax explains the error. It returns other errors unchanged.
func ExplainJSON(err error, text []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	if stray, found := FindStray(text); found {
		return fmt.Errorf("%w%s", err, stray.Note())
	}
	if c, found := InJSON(text, int(syntax.Offset)-1); found {
		return fmt.Errorf("%w%s", err, c.Note(string(text)))
	}
	return err
}
