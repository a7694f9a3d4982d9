package policy

import (
	"bytes"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// Policies have their own JSON parser because encoding/json does not provide
// all that they need: errors for duplicate keys, the position of each element,
// and the order of members.

const (
	// maxDocumentBytes limits the size of a document, in bytes. It is far larger than any policy that can be saved.
	maxDocumentBytes = 16 << 20
	maxDepth         = 32 // policies nest six levels deep
	// maxJSONValues protects the memory from a document of tiny values. All other JSON files have the same limit.
	maxJSONValues = 1 << 20
)

type jsonKind uint8

const (
	jsonNull jsonKind = iota
	jsonBool
	jsonNumber
	jsonString
	jsonArray
	jsonObject
)

func (k jsonKind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "a list", "an object"}[k]
}

// jsonNode is one JSON value. text is the decoded string, or a number or boolean
// exactly as written.
type jsonNode struct {
	kind    jsonKind
	offset  int
	text    string
	elems   []jsonNode
	members []jsonMember
}

type jsonMember struct {
	name   string
	offset int
	value  jsonNode
}

type jsonReader struct {
	src    *source
	pos    int
	values int
	// members and elems are scratch stacks for the objects and lists that are being parsed. When an object
	// or list ends, its entries are copied to a slice of their own.
	members []jsonMember
	elems   []jsonNode
	// names interns member names, since a policy has only few different ones.
	names map[string]string
}

// readJSON parses a whole document: a single value with nothing after it.
func readJSON(src *source) (jsonNode, *Error) {
	if len(src.text) > maxDocumentBytes {
		return jsonNode{}, src.errorf("", 0, "document is longer than %d bytes", maxDocumentBytes)
	}
	r := jsonReader{src: src, names: make(map[string]string)}
	switch {
	case bytes.HasPrefix(src.text, []byte("\ufeff")):
		return jsonNode{}, src.errorf("", 0, "not JSON: the text begins with a byte-order mark; save it as UTF-8 without one")
	case bytes.HasPrefix(src.text, []byte("\xff\xfe")), bytes.HasPrefix(src.text, []byte("\xfe\xff")):
		return jsonNode{}, r.errorf("not JSON: the text is UTF-16; save it as UTF-8")
	}
	n, err := r.readValue(0)
	if err != nil {
		return jsonNode{}, err
	}
	r.skipSpace()
	if r.pos < len(src.text) {
		return jsonNode{}, r.errorf("unexpected text after the end of the document")
	}
	return n, nil
}

func (r *jsonReader) errorf(format string, args ...any) *Error {
	if stray, found := lookalike.FindStray(r.src.text); found {
		return r.src.errorf("", stray.Offset, "not JSON: found %s", stray.Kind)
	}
	err := r.src.errorf("", r.pos, format, args...)
	if c, found := lookalike.InJSON(r.src.text, r.pos); found {
		err.Message += c.Note(string(r.src.text))
	}
	return err
}

func (r *jsonReader) skipSpace() {
	for r.pos < len(r.src.text) {
		switch r.src.text[r.pos] {
		case ' ', '\t', '\r', '\n':
			r.pos++
		default:
			return
		}
	}
}

// peek returns the next byte after white space, 0 at the end of the text.
func (r *jsonReader) peek() byte {
	r.skipSpace()
	if r.pos == len(r.src.text) {
		return 0
	}
	return r.src.text[r.pos]
}

func (r *jsonReader) readValue(depth int) (jsonNode, *Error) {
	if depth > maxDepth {
		return jsonNode{}, r.src.errorf("", r.pos, "nested deeper than %d levels", maxDepth)
	}
	r.values++
	if r.values > maxJSONValues {
		return jsonNode{}, r.src.errorf("", r.pos, "the document has more than %d keys and list items", maxJSONValues)
	}
	c := r.peek()
	n := jsonNode{offset: r.pos}
	var err *Error
	switch {
	case c == '{':
		n.kind = jsonObject
		n.members, err = r.readObject(depth)
	case c == '[':
		n.kind = jsonArray
		n.elems, err = r.readArray(depth)
	case c == '"':
		n.kind = jsonString
		n.text, err = r.readString()
	case c == '-' || c >= '0' && c <= '9':
		n.kind = jsonNumber
		n.text, err = r.readNumber()
	case r.consumeKeyword("true"), r.consumeKeyword("false"):
		n.kind = jsonBool
		n.text = string(r.src.text[n.offset:r.pos])
	case r.consumeKeyword("null"):
	case c == 0 && r.pos == len(r.src.text):
		err = r.errorf("document ends too early")
	default:
		err = r.errorf("not JSON: a value is expected here")
	}
	return n, err
}

func (r *jsonReader) consumeKeyword(w string) bool {
	if len(r.src.text)-r.pos < len(w) || string(r.src.text[r.pos:r.pos+len(w)]) != w {
		return false
	}
	r.pos += len(w)
	return true
}

func (r *jsonReader) readObject(depth int) ([]jsonMember, *Error) {
	r.pos++
	if r.peek() == '}' {
		r.pos++
		return nil, nil
	}
	base := len(r.members)
	defer func() { r.members = r.members[:base] }()
	// seen detects duplicate member names in objects with more than fewMembers members. Smaller objects are
	// searched linearly.
	var seen map[string]bool
	for {
		if r.peek() != '"' {
			return nil, r.errorf("not JSON: a member name in double quotes is expected here")
		}
		m := jsonMember{offset: r.pos}
		var err *Error
		if m.name, err = r.readMemberName(); err != nil {
			return nil, err
		}
		if r.isDuplicateMember(base, m.name, &seen) {
			return nil, r.src.errorf(m.name, m.offset, "duplicate key %q; write each key once", m.name)
		}
		if r.peek() != ':' {
			return nil, r.errorf("not JSON: a colon is expected here")
		}
		r.pos++
		if m.value, err = r.readValue(depth + 1); err != nil {
			return nil, err.prependPath(m.name)
		}
		r.members = append(r.members, m)
		switch r.peek() {
		case ',':
			r.pos++
		case '}':
			r.pos++
			return slices.Clone(r.members[base:]), nil
		default:
			return nil, r.errorf("not JSON: a comma or a closing brace is expected here")
		}
	}
}

// fewMembers is the largest object in which duplicate member names are found by linear search. Larger
// objects use a map.
const fewMembers = 12

// isDuplicateMember reports whether the JSON object being parsed already has a member with this name. The object's
// members start at index base of r.members.
func (r *jsonReader) isDuplicateMember(base int, name string, seen *map[string]bool) bool {
	have := r.members[base:]
	if len(have) <= fewMembers {
		return slices.ContainsFunc(have, func(m jsonMember) bool { return m.name == name })
	}
	if *seen == nil {
		*seen = make(map[string]bool)
		for _, m := range have {
			(*seen)[m.name] = true
		}
	}
	before := (*seen)[name]
	(*seen)[name] = true
	return before
}

// readMemberName parses a member name. Equal names share the same string.
func (r *jsonReader) readMemberName() (string, *Error) {
	t := r.src.text[r.pos+1:]
	if end := bytes.IndexByte(t[:min(len(t), maxInternedName)], '"'); end >= 0 {
		if known, ok := r.names[string(t[:end])]; ok {
			r.pos += end + 2
			return known, nil
		}
	}
	s, err := r.readString()
	// Intern the name only if it contains no escapes, so that its decoded form equals its source text.
	if err == nil && len(s) < maxInternedName && len(s) < len(t) && string(t[:len(s)]) == s && t[len(s)] == '"' {
		r.names[s] = s
	}
	return s, err
}

const maxInternedName = 64

func (r *jsonReader) readArray(depth int) ([]jsonNode, *Error) {
	r.pos++
	if r.peek() == ']' {
		r.pos++
		return nil, nil
	}
	base := len(r.elems)
	defer func() { r.elems = r.elems[:base] }()
	for {
		n, err := r.readValue(depth + 1)
		if err != nil {
			return nil, err.prependPath("[" + strconv.Itoa(len(r.elems)-base) + "]")
		}
		r.elems = append(r.elems, n)
		switch r.peek() {
		case ',':
			r.pos++
		case ']':
			r.pos++
			return slices.Clone(r.elems[base:]), nil
		default:
			return nil, r.errorf("not JSON: a comma or a closing bracket is expected here")
		}
	}
}

// readNumber parses a number and returns its original text, since a condition value
// is compared as the author wrote it.
func (r *jsonReader) readNumber() (string, *Error) {
	start := r.pos
	t := r.src.text
	digits := func() bool {
		from := r.pos
		for r.pos < len(t) && t[r.pos] >= '0' && t[r.pos] <= '9' {
			r.pos++
		}
		return r.pos > from
	}
	at := func(set string) bool {
		for i := range len(set) {
			if r.pos < len(t) && t[r.pos] == set[i] {
				r.pos++
				return true
			}
		}
		return false
	}
	at("-")
	if !at("0") && !digits() {
		return "", r.errorf("not JSON: a digit is expected here")
	}
	if at(".") && !digits() {
		return "", r.errorf("not JSON: a digit is expected here")
	}
	if at("eE") {
		at("+-")
		if !digits() {
			return "", r.errorf("not JSON: a digit is expected here")
		}
	}
	return string(t[start:r.pos]), nil
}

// readString parses a string literal. Invalid UTF-8 and lone surrogates are errors:
// replacing them would change the meaning of a policy.
func (r *jsonReader) readString() (string, *Error) {
	r.pos++
	t := r.src.text
	start := r.pos
	for r.pos < len(t) && t[r.pos] != '"' && t[r.pos] != '\\' && t[r.pos] >= ' ' && t[r.pos] < utf8.RuneSelf {
		r.pos++
	}
	if r.pos < len(t) && t[r.pos] == '"' { // the common case: nothing to decode
		r.pos++
		return string(t[start : r.pos-1]), nil
	}
	out := append(make([]byte, 0, r.pos-start+16), t[start:r.pos]...)
	for r.pos < len(t) {
		switch c := t[r.pos]; {
		case c == '"':
			r.pos++
			return string(out), nil
		case c == '\\':
			var err *Error
			if out, err = r.readEscape(out); err != nil {
				return "", err
			}
		case c < ' ':
			return "", r.errorf("not JSON: a control character inside a string must be escaped")
		case c < utf8.RuneSelf:
			out = append(out, c)
			r.pos++
		default:
			_, size := utf8.DecodeRune(t[r.pos:])
			if size == 1 {
				return "", r.errorf("text is not valid UTF-8; save it as UTF-8")
			}
			out = append(out, t[r.pos:r.pos+size]...)
			r.pos += size
		}
	}
	return "", r.errorf("document ends inside a string")
}

func (r *jsonReader) readEscape(out []byte) ([]byte, *Error) {
	t := r.src.text
	if r.pos+1 >= len(t) {
		return nil, r.errorf("document ends inside a string")
	}
	c := t[r.pos+1]
	if c != 'u' {
		plain, ok := decodeEscapeLetter(c)
		if !ok {
			return nil, r.errorf("not JSON: unknown escape \\%c", c)
		}
		r.pos += 2
		return append(out, plain), nil
	}
	first, ok := decodeUnicodeEscape(t, r.pos)
	if !ok {
		return nil, r.errorf("not JSON: \\u needs four hexadecimal digits")
	}
	if !utf16.IsSurrogate(first) {
		r.pos += 6
		return utf8.AppendRune(out, first), nil
	}
	second, ok := decodeUnicodeEscape(t, r.pos+6)
	if both := utf16.DecodeRune(first, second); ok && both != utf8.RuneError {
		r.pos += 12
		return utf8.AppendRune(out, both), nil
	}
	return nil, r.errorf("half of a surrogate pair")
}

// decodeEscapeLetter returns the character for a one-letter JSON escape.
func decodeEscapeLetter(c byte) (byte, bool) {
	switch c {
	case '"', '\\', '/':
		return c, true
	case 'b':
		return '\b', true
	case 'f':
		return '\f', true
	case 'n':
		return '\n', true
	case 'r':
		return '\r', true
	case 't':
		return '\t', true
	}
	return 0, false
}

// decodeUnicodeEscape decodes \uXXXX at offset i.
func decodeUnicodeEscape(t []byte, i int) (rune, bool) {
	if i+6 > len(t) || t[i] != '\\' || t[i+1] != 'u' {
		return 0, false
	}
	v, err := strconv.ParseUint(string(t[i+2:i+6]), 16, 16)
	return rune(v), err == nil
}

// appendJSONString quotes s as a JSON string with the fewest escapes.
func appendJSONString(out []byte, s string) []byte {
	const hex = "0123456789abcdef"
	out = append(out, '"')
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			out = append(out, '\\', c)
		case c == '\n':
			out = append(out, `\n`...)
		case c == '\r':
			out = append(out, `\r`...)
		case c == '\t':
			out = append(out, `\t`...)
		case c < ' ':
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}
