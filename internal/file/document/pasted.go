package document

import (
	"bytes"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// YAML accepts typographic quotes, dashes and no-break spaces as part of an unquoted scalar, so a
// pasted document often parses with the wrong meaning. This file rejects such scalars. Quoted and
// block scalars may contain any character. ParseLax rejects none, because CloudFormation accepts
// them, and the templates of existing stacks must stay readable.

// proseKeys lists, in lower case, the keys whose values are prose. Typographic quotes and dashes are normal
// there, so these values are not checked for them.
var proseKeys = []string{"description", "constraintdescription", "summary", "title", "comment", "example"}

// checkPasted returns an error if a node is an unquoted scalar that contains a character that only looks
// like ASCII syntax, such as a typographic quote.
func (r *yamlReader) checkPasted(n *yaml.Node) error {
	if r.rules != strict || n.Kind != yaml.ScalarNode || n.Style&^yaml.TaggedStyle != 0 {
		return nil
	}
	c, found := lookalike.Misplaced(n.Value)
	if !found {
		// Also catch a typographic dash that was meant as the "-" of a list item. YAML reads such a line as
		// a string whose first word is the dash.
		firstWord, _, _ := strings.Cut(n.Value, " ")
		c, found = lookalike.Find(firstWord)
		found = found && firstWord == string(c.Rune) && n.Value != firstWord
	}
	if !found {
		return nil
	}
	at := place(n)
	if n.Style == 0 && n.Anchor == "" {
		_, column := c.Position(n.Value)
		at.Column += column - 1
	}
	return &Error{
		Line:    at.Line,
		Column:  at.Column,
		Message: "found " + c.String() + ", or put the text in plain quotes if the character is intended",
	}
}

// checkPastedField calls checkPasted for a key and, unless it is prose, for the key's value.
func (r *yamlReader) checkPastedField(key, value *yaml.Node) error {
	if err := r.checkPasted(key); err != nil {
		return err
	}
	if slices.Contains(proseKeys, strings.ToLower(key.Value)) {
		return nil
	}
	return r.checkPasted(value)
}

// PastedNote returns a note about the first misplaced character that only looks like ASCII, such as a
// typographic quote, to be appended to an error. It returns an empty string if there is none. It searches
// the whole text, because an error is often reported far from its cause.
func PastedNote(text string) string {
	offset := 0
	for line := range strings.Lines(text) {
		content, _, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "#")
		wordOffset := offset
		for word := range strings.SplitSeq(content, " ") {
			if c, found := lookalike.Misplaced(word); found {
				c.Offset += wordOffset
				return c.Note(text)
			}
			wordOffset += len(word) + 1
		}
		offset += len(line)
	}
	return ""
}

// FindStray returns the trailing comma, comment or Markdown fence that makes a JSON document invalid. Such a document
// must not be read as YAML, which would hide the error or take a comment for a part of a key. FindStray finds nothing in
// a document that uses YAML's own syntax first, such as an unquoted key or a comment that begins with #.
func FindStray(text []byte) (lookalike.Stray, bool) {
	start := bytes.TrimLeft(text, " \t\r\n")
	if len(start) == 0 || !bytes.ContainsAny(start[:1], "{[/") && !lookalike.IsFence(start) {
		return lookalike.Stray{}, false
	}
	stray, found := lookalike.FindStray(text)
	return stray, found && stray.Kind != lookalike.HashComment
}

func strayError(s lookalike.Stray) error {
	return &Error{Line: s.Line, Column: s.Column, Message: "found " + s.Kind.String()}
}
