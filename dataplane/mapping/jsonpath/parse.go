package jsonpath

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxDepth is how deep arrays and objects can be nested in a document.
const MaxDepth = 400

// maxDigits is how long an integer can be: converting a longer one takes too long.
const maxDigits = 1000

var (
	errEnd   = errors.New("the document ends too early")
	errDepth = fmt.Errorf("arrays and objects are nested deeper than %d levels", MaxDepth)
	errLong  = fmt.Errorf("a number has more than %d digits", maxDigits)
)

// Parse parses a document. It accepts more than JSON: names and strings without quotes or in single quotes,
// superfluous commas, and anything after the document. Input that does not start like a JSON value is
// parsed as a string.
func Parse(text string) (any, error) { return new(Room).Parse(text) }

// Parse is like the package-level Parse, but allocates values from r.
func (r *Room) Parse(text string) (any, error) {
	p := parser{text: text, room: r}
	p.space()
	if p.at == len(p.text) {
		return "", nil
	}
	p.open = opens.Get().(*open)
	v, err := p.value(first)
	p.open.release()
	return v, err
}

type parser struct {
	text  string
	at    int
	depth int
	open  *open
	room  *Room
	// shared is true if several goroutines will read the parsed value. The parser must then not store
	// strings in the lazy form (see unread), because reading such a string modifies the value.
	shared bool
}

// place says where a value stands: at the top level, in an object or in an array. That determines which
// characters end an unquoted value.
type place uint8

const (
	first place = iota
	inObject
	inArray
)

// ends reports whether a character ends an unquoted value.
func (w place) ends(c byte) bool {
	return w == inObject && (c == ',' || c == '}') || w == inArray && (c == ',' || c == ']')
}

func (p *parser) space() {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
}

func (p *parser) unexpected() error {
	if p.at >= len(p.text) {
		return errEnd
	}
	return fmt.Errorf("unexpected %q at byte %d", p.text[p.at], p.at)
}

func (p *parser) value(where place) (any, error) {
	p.space()
	if p.at == len(p.text) {
		return nil, errEnd
	}
	switch p.text[p.at] {
	case ':', '}', ']':
		return nil, p.unexpected()
	case '{':
		return p.object()
	case '[':
		return p.array()
	case '"', '\'':
		s, err := p.quoted()
		return s, err
	}
	if n, ok := p.integer(where); ok {
		return n, nil
	}
	return bare(p.word(where))
}

// integer reads a value that consists solely of an integer of up to 18 digits. For any other value it
// consumes nothing.
func (p *parser) integer(where place) (int64, bool) {
	n, at := int64(0), p.at
	for ; at < len(p.text) && '0' <= p.text[at] && p.text[at] <= '9'; at++ {
		if at-p.at == 18 {
			return 0, false
		}
		n = 10*n + int64(p.text[at]-'0')
	}
	if at == p.at || at == len(p.text) || !where.ends(p.text[at]) {
		return 0, false
	}
	p.at = at
	return n, true
}

// word reads an unquoted value.
func (p *parser) word(where place) string {
	start := p.at
	for ; p.at < len(p.text); p.at++ {
		if where.ends(p.text[p.at]) {
			break
		}
	}
	return strings.TrimFunc(p.text[start:p.at], func(r rune) bool { return r <= ' ' })
}

// bare interprets an unquoted value. Anything other than a number, true, false or null is a string.
func bare(word string) (any, error) {
	switch word {
	case "null":
		return nil, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return number(word)
}

// number parses word as a number, or returns it unchanged if it is not one.
func number(word string) (any, error) {
	digits, real := 0, false
	for i := range len(word) {
		switch c := word[i]; {
		case '0' <= c && c <= '9':
			digits++
		case c == '-' && i == 0:
		case c == '.' && digits > 0, (c == 'e' || c == 'E') && digits > 0, (c == '-' || c == '+') && i > 0 && word[i-1]|0x20 == 'e':
			real = true
		default:
			return word, nil
		}
	}
	switch {
	case digits == 0:
		return word, nil
	case digits > maxDigits:
		return nil, errLong
	case !real:
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			return n, nil
		}
		n, _ := new(big.Int).SetString(word, 10)
		return n, nil
	}
	f, err := strconv.ParseFloat(word, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return word, nil
	}
	if len(word) > 18 && DoubleText(f) != word {
		return Decimal(word), nil
	}
	return f, nil
}

func (p *parser) enter() error {
	if p.depth++; p.depth > MaxDepth {
		return errDepth
	}
	p.at++
	return nil
}

func (p *parser) leave() {
	p.depth--
	p.at++
}

func (p *parser) array() (any, error) {
	if err := p.enter(); err != nil {
		return nil, err
	}
	start := len(p.open.items)
	for {
		p.space()
		if p.at == len(p.text) {
			return nil, errEnd
		}
		switch p.text[p.at] {
		case ']':
			p.leave()
			return p.closeArray(start), nil
		case ',':
			p.at++
			continue
		}
		v, err := p.value(inArray)
		if err != nil {
			return nil, err
		}
		p.open.items = append(p.open.items, v)
	}
}

func (p *parser) object() (any, error) {
	if err := p.enter(); err != nil {
		return nil, err
	}
	start := len(p.open.members)
	for {
		p.space()
		if p.at == len(p.text) {
			return nil, errEnd
		}
		switch p.text[p.at] {
		case '}':
			p.leave()
			return p.closeObject(start), nil
		case ',':
			p.at++
			continue
		case ':', '[', ']', '{':
			return nil, p.unexpected()
		}
		if err := p.member(); err != nil {
			return nil, err
		}
	}
}

func (p *parser) member() error {
	name, err := p.name()
	if err != nil {
		return err
	}
	p.space()
	if p.at == len(p.text) || p.text[p.at] != ':' {
		return p.unexpected()
	}
	p.at++
	v, err := p.memberValue()
	if err != nil {
		return err
	}
	p.open.members = append(p.open.members, Member{Name: name, Value: v})
	p.space()
	if p.at == len(p.text) || p.text[p.at] != ',' && p.text[p.at] != '}' {
		return p.unexpected()
	}
	return nil
}

// memberValue parses an object member's value. It is like value, but returns a quoted string as a pointer
// (type unread). Storing the string itself in an interface would allocate.
func (p *parser) memberValue() (any, error) {
	p.space()
	if p.shared || p.at == len(p.text) || p.text[p.at] != '"' && p.text[p.at] != '\'' {
		return p.value(inObject)
	}
	s, err := p.quoted()
	if err != nil {
		return nil, err
	}
	t := &p.room.texts.take(1)[0]
	*t = s
	return unread(t), nil
}

func (p *parser) name() (string, error) {
	if c := p.text[p.at]; c == '"' || c == '\'' {
		return p.quoted()
	}
	end := strings.IndexByte(p.text[p.at:], ':')
	if end < 0 {
		return "", errEnd
	}
	name := p.text[p.at : p.at+end]
	p.at += end
	return strings.TrimFunc(name, func(r rune) bool { return r <= ' ' }), nil
}

// quoted reads a string in quotes. Without escapes it shares the document's memory.
func (p *parser) quoted() (string, error) {
	quote := p.text[p.at]
	p.at++
	end := strings.IndexByte(p.text[p.at:], quote)
	if end < 0 {
		return "", errEnd
	}
	if s := p.text[p.at : p.at+end]; strings.IndexByte(s, '\\') < 0 {
		p.at += end + 1
		return s, nil
	}
	return p.escaped(quote)
}

func (p *parser) escaped(quote byte) (string, error) {
	var b strings.Builder
	for p.at < len(p.text) {
		c := p.text[p.at]
		p.at++
		switch {
		case c == quote:
			return b.String(), nil
		case c == '\\':
			if p.at == len(p.text) {
				return "", errEnd
			}
			if err := p.escape(&b); err != nil {
				return "", err
			}
		case c < ' ' || c == 0x7f:
			// API Gateway drops control characters from a string that contains an escape.
		default:
			b.WriteByte(c)
		}
	}
	return "", errEnd
}

// escapes maps the character after a backslash to the character that the escape stands for.
var escapes = [256]byte{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f', 'b': '\b', '\\': '\\', '/': '/', '\'': '\'', '"': '"'}

func (p *parser) escape(b *strings.Builder) error {
	c := p.text[p.at]
	p.at++
	switch c {
	case 'u':
		r, err := p.hex(4)
		if err != nil {
			return err
		}
		if utf16.IsSurrogate(r) && strings.HasPrefix(p.text[p.at:], `\u`) {
			before := p.at
			p.at += 2
			low, err := p.hex(4)
			if err != nil {
				return err
			}
			if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
				r = pair
			} else {
				p.at = before
			}
		}
		b.WriteRune(r)
	case 'x':
		r, err := p.hex(2)
		if err != nil {
			return err
		}
		b.WriteRune(r)
	default:
		if e := escapes[c]; e != 0 {
			b.WriteByte(e)
		}
	}
	return nil
}

func (p *parser) hex(digits int) (rune, error) {
	if p.at+digits > len(p.text) {
		return 0, errEnd
	}
	n, err := strconv.ParseUint(p.text[p.at:p.at+digits], 16, 32)
	if err != nil {
		return 0, fmt.Errorf("%q at byte %d is not a hexadecimal number", p.text[p.at:p.at+digits], p.at)
	}
	p.at += digits
	return rune(n), nil
}
