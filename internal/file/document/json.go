package document

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// jsonReader reads JSON token by token. jsontext checks the syntax, and tells how
// far it has read.
type jsonReader struct {
	text    []byte
	decoder *jsontext.Decoder
	lax     bool
	entries int
	// line and column are the position of the byte at offset.
	offset       int
	line, column int
}

func parseJSON(text []byte, lax bool) (*Value, error) {
	// The reader finds repeated keys itself, because it knows their positions.
	decoder := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	r := &jsonReader{text: text, decoder: decoder, lax: lax, line: 1, column: 1}
	v, err := r.value(0)
	if err != nil {
		return nil, err
	}
	r.skip()
	if r.offset < len(text) {
		return nil, r.syntaxError(fmt.Sprintf("%q follows the end of the document", next(text[r.offset:])))
	}
	return v, nil
}

// syntaxError returns an error at the current position, which names the lookalike character that caused it, if there is one.
func (r *jsonReader) syntaxError(message string) error {
	if c, found := lookalike.InJSON(r.text, min(r.offset, len(r.text)-1)); found {
		message += c.Note(string(r.text))
	}
	return r.here().Errorf("%s", message)
}

func next(text []byte) string {
	_, size := utf8.DecodeRune(text)
	return string(text[:size])
}

// to advances the position to an offset. It never moves backwards.
func (r *jsonReader) to(offset int) {
	offset = min(offset, len(r.text))
	if offset <= r.offset {
		return
	}
	passed := r.text[r.offset:offset]
	if lines := bytes.Count(passed, []byte{'\n'}); lines > 0 {
		r.line, r.column = r.line+lines, 1
		passed = passed[bytes.LastIndexByte(passed, '\n')+1:]
	}
	r.column += utf8.RuneCount(passed)
	r.offset = offset
}

// skip moves to the next token.
func (r *jsonReader) skip() {
	offset := int(r.decoder.InputOffset())
	for offset < len(r.text) && strings.IndexByte(" \t\r\n,:", r.text[offset]) >= 0 {
		offset++
	}
	r.to(offset)
}

func (r *jsonReader) here() *Value { return &Value{Line: r.line, Column: r.column, values: 1} }

// token returns the next token and its position. The token is valid until the decoder is used again.
func (r *jsonReader) token() (jsontext.Token, *Value, error) {
	r.skip()
	token, err := r.decoder.ReadToken()
	if err == nil {
		return token, r.here(), nil
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.to(len(r.text))
		return token, nil, r.syntaxError("the document ends before its last bracket")
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		r.to(int(syntax.ByteOffset))
		err = syntax.Err
	}
	return token, nil, r.syntaxError(err.Error())
}

func (r *jsonReader) value(depth int) (*Value, error) {
	token, v, err := r.token()
	if err != nil {
		return nil, err
	}
	r.entries++
	if r.entries > maxEntries {
		return nil, v.Errorf("%s", tooManyEntries)
	}
	switch kind := token.Kind(); kind {
	case jsontext.KindNull:
		v.Text = "null"
	case jsontext.KindTrue, jsontext.KindFalse:
		v.Kind, v.Text = Bool, token.String()
		v.scalar = token.Bool()
	case jsontext.KindString:
		v.Kind, v.Text = Text, token.String()
	case jsontext.KindNumber:
		v.Kind, v.Text = Number, token.String()
		if n, err := strconv.ParseInt(v.Text, 10, 64); err == nil {
			v.scalar = n
		} else if f, err := strconv.ParseFloat(v.Text, 64); err == nil {
			v.scalar = f
		} else {
			return nil, v.Errorf("the number %s is too large", v.Text)
		}
	case jsontext.KindBeginArray, jsontext.KindBeginObject:
		if depth == maxDepth {
			return nil, v.Errorf("more than %d levels", maxDepth)
		}
		if kind == jsontext.KindBeginArray {
			return v, r.list(v, depth)
		}
		return v, r.fields(v, depth)
	}
	return v, nil
}

func (r *jsonReader) list(v *Value, depth int) error {
	v.Kind = List
	for r.decoder.PeekKind() != jsontext.KindEndArray {
		item, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		v.Items = append(v.Items, item)
	}
	if _, _, err := r.token(); err != nil {
		return err
	}
	return v.count()
}

func (r *jsonReader) fields(v *Value, depth int) error {
	v.Kind = Map
	seen := map[string]bool{}
	for r.decoder.PeekKind() != jsontext.KindEndObject {
		token, at, err := r.token()
		if err != nil {
			return err
		}
		key := token.String()
		at.Kind, at.Text = Text, key
		if seen[key] && !r.lax {
			return repeatedKeyError(at)
		}
		seen[key] = true
		value, err := r.value(depth + 1)
		if err != nil {
			return err
		}
		v.Fields = append(v.Fields, Field{Key: key, At: at, Value: value})
	}
	if _, _, err := r.token(); err != nil {
		return err
	}
	return v.count()
}
