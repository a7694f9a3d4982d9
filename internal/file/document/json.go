package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// jsonReader reads JSON token by token. encoding/json checks the syntax, and tells how
// far it has read.
type jsonReader struct {
	text    []byte
	decoder *json.Decoder
	lax     bool
	entries int
	// line and column are the position of the byte at offset.
	offset       int
	line, column int
}

func parseJSON(text []byte, lax bool) (*Value, error) {
	r := &jsonReader{text: text, decoder: json.NewDecoder(bytes.NewReader(text)), lax: lax, line: 1, column: 1}
	r.decoder.UseNumber()
	v, err := r.value(0)
	if err == nil {
		r.skip()
		if r.offset < len(text) {
			err = r.here().Errorf("%q follows the end of the document", next(text[r.offset:]))
		}
	}
	if err != nil {
		return nil, explainJSON(err, text)
	}
	return v, nil
}

// explainJSON names the lookalike character that caused a syntax error, if there is one. It scans the
// text again, because the offsets in the errors of json.Decoder.Token are not those of the text.
func explainJSON(err error, text []byte) error {
	e, ok := errors.AsType[*Error](err)
	syntax, isSyntax := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	if ok && isSyntax {
		if c, found := lookalike.InJSON(text, int(syntax.Offset)-1); found {
			e.Message += c.Note(string(text))
		}
	}
	return err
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

func (r *jsonReader) token() (json.Token, *Value, error) {
	r.skip()
	at := r.here()
	token, err := r.decoder.Token()
	if err == nil {
		return token, at, nil
	}
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) && syntax.Offset > 0 {
		r.to(int(syntax.Offset) - 1)
		return nil, nil, r.here().Errorf("%v", err)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.to(len(r.text))
		return nil, nil, r.here().Errorf("the document ends before its last bracket")
	}
	return nil, nil, at.Errorf("%v", err)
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
	switch t := token.(type) {
	case nil:
		v.Text = "null"
	case bool:
		v.Kind = Bool
		v.Text = strconv.FormatBool(t)
		v.scalar = t
	case string:
		v.Kind, v.Text = Text, t
	case json.Number:
		v.Kind, v.Text = Number, t.String()
		if n, err := t.Int64(); err == nil {
			v.scalar = n
		} else if f, err := t.Float64(); err == nil {
			v.scalar = f
		} else {
			return nil, v.Errorf("the number %s is too large", t)
		}
	case json.Delim:
		if depth == maxDepth {
			return nil, v.Errorf("more than %d levels", maxDepth)
		}
		if t == '[' {
			return v, r.list(v, depth)
		}
		return v, r.fields(v, depth)
	}
	return v, nil
}

func (r *jsonReader) list(v *Value, depth int) error {
	v.Kind = List
	for r.decoder.More() {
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
	for r.decoder.More() {
		token, at, err := r.token()
		if err != nil {
			return err
		}
		key, _ := token.(string)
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
