package lookalike

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
)

// StrayKind is syntax that people bring into JSON from other languages and from chats.
type StrayKind int

// These are the kinds of stray syntax.
const (
	TrailingComma StrayKind = iota
	// SlashComment begins with // or /*.
	SlashComment
	// HashComment begins with #, and is valid in YAML.
	HashComment
	Fence
)

// String names the syntax and the fix.
func (k StrayKind) String() string {
	switch k {
	case TrailingComma:
		return "a trailing comma, which JSON does not allow; delete it"
	case Fence:
		return "a Markdown fence; keep only the text between the fences"
	}
	return "a comment, which JSON does not allow; delete it"
}

// Stray is stray syntax within a text.
type Stray struct {
	Kind StrayKind
	// Offset is the position in bytes. Line and Column count from 1.
	Offset, Line, Column int
}

// Note returns a remark that names the syntax and its position, to be appended to an error.
func (s Stray) Note() string {
	return fmt.Sprintf("; at line %d, column %d is %s", s.Line, s.Column, s.Kind)
}

const whiteSpace = " \t\r\n"

// IsFence reports whether a text begins with a Markdown fence, after any white space.
func IsFence(text []byte) bool {
	text = bytes.TrimLeft(text, whiteSpace)
	return bytes.HasPrefix(text, []byte("```")) || bytes.HasPrefix(text, []byte("~~~"))
}

// FindStray returns the stray syntax that causes the first syntax error in a sequence of JSON values.
func FindStray(text []byte) (Stray, bool) {
	offset, invalid := firstInvalidByte(text)
	if !invalid {
		return Stray{}, false
	}
	found := func(kind StrayKind, offset int) (Stray, bool) {
		line, column := positionAfter(string(text[:offset]))
		return Stray{Kind: kind, Offset: offset, Line: line, Column: column}, true
	}
	before := bytes.TrimRight(text[:offset], whiteSpace)
	rest := text[offset:]
	switch {
	case (rest[0] == '}' || rest[0] == ']') && bytes.HasSuffix(before, []byte(",")):
		return found(TrailingComma, len(before)-1)
	case string(bytes.TrimRight(rest, whiteSpace)) == ",":
		return found(TrailingComma, offset)
	case bytes.HasPrefix(rest, []byte("//")), bytes.HasPrefix(rest, []byte("/*")):
		return found(SlashComment, offset)
	case rest[0] == '#':
		return found(HashComment, offset)
	case rest[0] > ' ' && IsFence(rest):
		return found(Fence, offset)
	}
	// A chat's answer often has a sentence before its fence.
	if i := bytes.Index(rest, []byte("\n```")); i >= 0 && !bytes.ContainsAny(before, "{[") {
		return found(Fence, offset+i+1)
	}
	return Stray{}, false
}

// firstInvalidByte returns the offset of the first byte that cannot continue a sequence of JSON values.
func firstInvalidByte(text []byte) (offset int, found bool) {
	values := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	var err error
	for err == nil {
		_, err = values.ReadValue()
	}
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	if !isSyntax || errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, false
	}
	return int(syntax.ByteOffset), true
}
