package fault

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/pattern"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// Selector limits a fault of the kind API to the requests that match all of its non-empty fields.
type Selector struct {
	Method, Path            string
	HeaderName, HeaderValue string
}

const (
	headerKeyword = "header"
	// selectorSyntax is part of the errors for a misplaced word.
	selectorSyntax = "the order is api NAME [METHOD] [/PATH] [header NAME=VALUE] EFFECT"
	// maxSelectorWord limits the length of a path or a header in bytes, because every snapshot contains the selector.
	maxSelectorWord = 1024
)

var selectorMethods = []string{
	outage.AnyMethod, http.MethodDelete, http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodPatch, http.MethodPost,
	http.MethodPut,
}

func isMethod(word string) bool { return slices.Contains(selectorMethods, strings.ToUpper(word)) }

func isPath(word string) bool { return strings.HasPrefix(strings.TrimPrefix(word, `"`), "/") }

func beginsSelector(word string) bool { return isMethod(word) || isPath(word) || word == headerKeyword }

// requestSelector parses the words between the target of a fault and its effect.
func (p *parser) requestSelector() (s Selector, err error) {
	if isMethod(p.peek()) {
		s.Method = strings.ToUpper(p.next())
	}
	if isPath(p.peek()) {
		if s.Path, err = p.selectorWord(); err != nil {
			return s, err
		}
		if err := checkPathPattern(s.Path); err != nil {
			return s, fmt.Errorf("path %q: %w", s.Path, err)
		}
	}
	if p.peek() != headerKeyword {
		return s, nil
	}
	p.next()
	header, err := p.selectorWord()
	if err != nil {
		return s, err
	}
	s.HeaderName, s.HeaderValue, _ = strings.Cut(header, "=")
	// Refuse spaces around the value. HTTP strips such spaces, so no request could match.
	if !httpguts.ValidHeaderFieldName(s.HeaderName) || s.HeaderValue == "" || s.HeaderValue != strings.TrimSpace(s.HeaderValue) {
		return s, fmt.Errorf("header %q: must be NAME=VALUE, such as X-Test=checkout, with no spaces around the value", header)
	}
	return s, nil
}

// selectorWord returns the next word without its quotes.
func (p *parser) selectorWord() (string, error) {
	word, err := unquote(p.next())
	switch {
	case err != nil:
		return "", err
	case len(word) > maxSelectorWord:
		return "", fmt.Errorf("a path or a header can have at most %d bytes", maxSelectorWord)
	case !utf8.ValidString(word) || strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "", fmt.Errorf("%q: must consist of printable characters", word)
	}
	return word, nil
}

var parameterSegment = pattern.Lazy(`^\{[^{}*+]+\+?\}$`)

func checkPathPattern(path string) error {
	if strings.ContainsAny(path, "?#") {
		return errors.New("must have no query, because only the path below the stage is compared")
	}
	segments := outage.Segments(path)
	for i, segment := range segments {
		switch {
		case segment == "" && path != "/":
			return errors.New("must have no empty segment")
		case strings.ContainsAny(segment, "{}") && !parameterSegment().MatchString(segment):
			return errors.New("a parameter must be a whole segment, as in /pets/{id}")
		case outage.MatchesRest(segment) && i < len(segments)-1, strings.Contains(strings.TrimSuffix(segment, "*"), "*"):
			return errors.New("* and {name+} must come last; {name} matches one segment")
		}
	}
	return nil
}

// IsZero reports whether the fault has no selector.
func (s Selector) IsZero() bool { return s == Selector{} }

// words returns the selector as the parser reads it.
func (s Selector) words() (words []string) {
	if s.Method != "" {
		words = append(words, s.Method)
	}
	if s.Path != "" {
		words = append(words, quoteIfSplit(s.Path))
	}
	if s.HeaderName != "" {
		words = append(words, headerKeyword, quoteIfSplit(s.HeaderName+"="+s.HeaderValue))
	}
	return words
}

// quoteIfSplit puts a word in quotes if the parser would otherwise read it as several words.
func quoteIfSplit(word string) string {
	if strings.ContainsFunc(word, endsWord) {
		return strconv.Quote(word)
	}
	return word
}

var parameterName = pattern.Lazy(`\{[^{}+]+`)

// id returns a text that needs no quotes in a shell or a URL. Selectors that differ only in spelling have the same ID.
func (s Selector) id() string {
	method := strings.TrimPrefix(s.Method, outage.AnyMethod)
	path := s.Path
	if path != "/" {
		path = parameterName().ReplaceAllString(strings.TrimSuffix(path, "/"), "{")
	}
	parts := []string{method, path, strings.ToLower(s.HeaderName), s.HeaderValue}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(parts, "\n"))))
}

// Proto returns the selector as an outage stores it, which is nil for the zero Selector.
func (s Selector) Proto() *outagev1.Selector {
	if s.IsZero() {
		return nil
	}
	return &outagev1.Selector{Method: s.Method, Path: s.Path, HeaderName: s.HeaderName, HeaderValue: s.HeaderValue}
}
