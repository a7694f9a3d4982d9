package template

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
	"github.com/posternhq/postern/internal/pattern"
)

// units is a string indexed as in Java, by UTF-16 code units. ASCII strings, the usual case, need no
// conversion.
type units struct {
	ascii string
	wide  []uint16
}

func unitsOf(text string) units {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return units{wide: utf16.Encode([]rune(text))}
		}
	}
	return units{ascii: text}
}

func (u units) length() int { return max(len(u.ascii), len(u.wide)) }

func (u units) part(from, to int) string {
	if u.wide == nil {
		return u.ascii[from:to]
	}
	return string(utf16.Decode(u.wide[from:to]))
}

// index converts a byte offset in text to an offset in UTF-16 code units.
func (u units) index(text string, i int) int64 {
	if i < 0 || u.wide == nil {
		return int64(i)
	}
	return int64(unitsOf(text[:i]).length())
}

// hashCode implements Java's String.hashCode.
func hashCode(text string) int64 {
	var h int32
	for _, c := range utf16.Encode([]rune(text)) {
		h = 31*h + int32(c)
	}
	return int64(h)
}

func (s *state) callString(text, name string, args []any) (any, error) {
	if err := s.built(len(text)); err != nil {
		return nil, err
	}
	switch name {
	case "length/0":
		return int64(unitsOf(text).length()), nil
	case "isEmpty/0":
		return text == "", nil
	case "isBlank/0":
		return strings.TrimSpace(text) == "", nil
	case "trim/0", "strip/0":
		return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' }), nil
	case "toLowerCase/0":
		return strings.ToLower(text), nil
	case "toUpperCase/0":
		return strings.ReplaceAll(strings.ToUpper(text), "ß", "SS"), nil
	case "substring/1", "substring/2", "subSequence/2":
		return substring(text, args)
	case "charAt/1":
		at, _ := number(args, 0)
		return substring(text, []any{at, at + 1})
	case "split/1", "split/2":
		return s.split(text, args)
	case "format/1", "format/2", "format/3", "format/4", "format/5", "format/6":
		return s.format(args)
	case "join/2":
		return s.joined(args)
	case "valueOf/1":
		return s.text(args[0])
	case "repeat/1":
		n, _ := number(args, 0)
		if n < 0 || n > 0 && int64(len(text)) > MaxOutput/n {
			return nil, errOutput
		}
		return strings.Repeat(text, int(n)), s.built(len(text) * int(n))
	}
	if len(args) == 0 {
		return nil, nil
	}
	with, err := s.text(args[0])
	if err != nil {
		return nil, err
	}
	if i := strings.IndexByte(name, '/'); name[i:] == "/2" {
		return s.callString2(text, name, with, args[1])
	}
	return s.withOther(text, name, with)
}

// withOther calls a string method that takes another string as its argument.
func (s *state) withOther(text, name, with string) (any, error) {
	switch name {
	case "contains/1":
		return strings.Contains(text, with), nil
	case "startsWith/1":
		return strings.HasPrefix(text, with), nil
	case "endsWith/1":
		return strings.HasSuffix(text, with), nil
	case "equalsIgnoreCase/1":
		return strings.EqualFold(text, with), nil
	case "contentEquals/1":
		return text == with, nil
	case "concat/1":
		return text + with, nil
	case "indexOf/1":
		return unitsOf(text).index(text, strings.Index(text, with)), nil
	case "lastIndexOf/1":
		return unitsOf(text).index(text, strings.LastIndex(text, with)), nil
	case "compareTo/1":
		return int64(difference(text, with)), nil
	case "compareToIgnoreCase/1":
		return int64(difference(strings.ToLower(text), strings.ToLower(with))), nil
	case "matches/1":
		re, err := s.patterns.compile(`\A(?:` + with + `)\z`)
		return err == nil && re.MatchString(text), err
	}
	return nil, nil
}

// difference implements Java's String.compareTo.
func difference(a, b string) int {
	x, y := utf16.Encode([]rune(a)), utf16.Encode([]rune(b))
	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			return int(x[i]) - int(y[i])
		}
	}
	return len(x) - len(y)
}

func (s *state) callString2(text, name, with string, second any) (any, error) {
	switch name {
	case "indexOf/2", "startsWith/2":
		from, _ := second.(int64)
		u := unitsOf(text)
		from = min(max(from, 0), int64(u.length()))
		rest := u.part(int(from), u.length())
		if name == "startsWith/2" {
			return strings.HasPrefix(rest, with), nil
		}
		i := unitsOf(rest).index(rest, strings.Index(rest, with))
		if i >= 0 {
			i += from
		}
		return i, nil
	}
	by, err := s.text(second)
	if err != nil {
		return nil, err
	}
	switch name {
	case "replace/2":
		if n := strings.Count(text, with); n > 0 && len(by) > MaxOutput/n {
			return nil, errOutput
		}
		out := strings.ReplaceAll(text, with, by)
		return out, s.built(len(out))
	case "replaceAll/2", "replaceFirst/2":
		limit := -1
		if name == "replaceFirst/2" {
			limit = 1
		}
		return s.replace(text, with, by, limit)
	}
	return nil, nil
}

func substring(text string, args []any) (any, error) {
	u := unitsOf(text)
	from, ok := number(args, 0)
	to := int64(u.length())
	if len(args) == 2 && ok {
		to, ok = number(args, 1)
	}
	if !ok {
		return nil, nil
	}
	if from < 0 || to < from || to > int64(u.length()) {
		return nil, fmt.Errorf("the text has %d characters, and no part from %d to %d", u.length(), from, to)
	}
	return u.part(int(from), int(to)), nil
}

// split implements Java's String.split. Without a limit, trailing empty parts are dropped.
func (s *state) split(text string, args []any) (any, error) {
	by, err := s.text(args[0])
	if err != nil {
		return nil, err
	}
	re, err := s.patterns.compile(by)
	if err != nil {
		return nil, err
	}
	limit, limited := number(args, 1)
	list := &jsonpath.List{Java: true}
	start := 0
	for _, m := range re.FindAllStringIndex(text, -1) {
		if limit > 0 && int64(len(list.Items)) == limit-1 {
			break
		}
		if m[1] == 0 || m[0] == m[1] && m[0] == len(text) {
			// Skip an empty match before the first or after the last character.
			continue
		}
		list.Items = append(list.Items, text[start:m[0]])
		start = m[1]
	}
	list.Items = append(list.Items, text[start:])
	if !limited || limit == 0 {
		n := len(list.Items)
		for n > 0 && list.Items[n-1] == "" && (n > 1 || text != "") {
			n--
		}
		list.Items = list.Items[:n]
	}
	return list, s.spend(len(list.Items))
}

// replace replaces the matches of a regular expression. In the replacement, $1 is the first group, and a
// backslash makes the next character literal.
func (s *state) replace(text, by, with string, limit int) (any, error) {
	re, err := s.patterns.compile(by)
	if err != nil {
		return nil, err
	}
	var out []byte
	start := 0
	for _, m := range re.FindAllStringSubmatchIndex(text, limit) {
		out = append(out, text[start:m[0]]...)
		if out, err = expand(out, with, text, m); err != nil {
			return nil, err
		}
		if len(out) > MaxOutput {
			return nil, errOutput
		}
		start = m[1]
	}
	out = append(out, text[start:]...)
	return string(out), s.built(len(out))
}

func expand(out []byte, with, text string, match []int) ([]byte, error) {
	for i := 0; i < len(with); i++ {
		switch c := with[i]; {
		case c == '\\' && i+1 < len(with):
			i++
			out = append(out, with[i])
		case c == '$' && i+1 < len(with) && isDigit(with[i+1]):
			i++
			group := int(with[i] - '0')
			if group*2 >= len(match) {
				return nil, fmt.Errorf("the pattern has no group %d", group)
			}
			for i+1 < len(with) && isDigit(with[i+1]) && (group*10+int(with[i+1]-'0'))*2 < len(match) {
				i++
				group = group*10 + int(with[i]-'0')
			}
			if match[2*group] >= 0 {
				out = append(out, text[match[2*group]:match[2*group+1]]...)
			}
		case c == '$' || c == '\\':
			return nil, fmt.Errorf("the replacement %q has a single %c: write \\%c", with, c, c)
		default:
			out = append(out, c)
		}
	}
	return out, nil
}

func (s *state) joined(args []any) (any, error) {
	list, ok := args[1].(*jsonpath.List)
	if !ok {
		return nil, nil
	}
	separator, err := s.text(args[0])
	if err != nil {
		return nil, err
	}
	return s.capture(joining{separator, list.Items})
}

type joining struct {
	separator string
	items     []any
}

func (j joining) render(s *state) error {
	for i, item := range j.items {
		if i > 0 {
			s.out = append(s.out, j.separator...)
		}
		if err := s.print(item); err != nil {
			return err
		}
	}
	return nil
}

var formatVerb = pattern.Lazy(`%([-+ 0,#]*)(\d{0,4})(\.\d{1,3})?([a-zA-Z%])`)

// format is Java's String.format for texts, integers and decimal numbers.
func (s *state) format(args []any) (any, error) {
	layout, err := s.text(args[0])
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	next, start := 1, 0
	for _, m := range formatVerb().FindAllStringSubmatchIndex(layout, -1) {
		b.WriteString(layout[start:m[0]])
		start = m[1]
		verb, spec := layout[m[8]], layout[m[0]:m[8]]
		if verb == '%' || verb == 'n' {
			b.WriteString(map[byte]string{'%': "%", 'n': "\n"}[verb])
			continue
		}
		if next == len(args) {
			return nil, fmt.Errorf("%%%c of the format %q has no value", verb, layout)
		}
		v := args[next]
		next++
		switch f, number := jsonpath.Float(v); {
		case strings.IndexByte("dxX", verb) >= 0 && number && f == math.Trunc(f):
			n, _ := v.(int64)
			fmt.Fprintf(&b, spec+string(verb), n)
		case (verb == 'f' || verb == 'e') && number:
			fmt.Fprintf(&b, spec+string(verb), f)
		case verb == 's':
			text, err := s.text(v)
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(&b, spec+"s", text)
		default:
			return nil, fmt.Errorf("%%%c of the format %q doesn't fit its value, or isn't available", verb, layout)
		}
	}
	b.WriteString(layout[start:])
	return b.String(), s.built(b.Len())
}

func callNumber(v any, name string, args []any) (any, error) {
	f, _ := jsonpath.Float(v)
	switch name {
	case "intValue/0", "longValue/0":
		if n, ok := v.(int64); ok {
			return n, nil
		}
		return int64(f), nil
	case "doubleValue/0", "floatValue/0":
		return f, nil
	case "compareTo/1":
		if isNumber(args[0]) {
			return int64(compare(v, args[0])), nil
		}
	case "parseInt/1", "parseLong/1", "valueOf/1", "parseDouble/1":
		text, ok := args[0].(string)
		if !ok {
			return args[0], nil
		}
		if _, whole := v.(int64); whole && name != "parseDouble/1" {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("%q is not an integer", text)
			}
			return n, nil
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a number", text)
		}
		return n, nil
	case "toHexString/1", "toBinaryString/1":
		if n, ok := args[0].(int64); ok {
			base := 16
			if name == "toBinaryString/1" {
				base = 2
			}
			return strconv.FormatUint(uint64(uint32(n)), base), nil
		}
	case "max/2", "min/2":
		if isNumber(args[0]) && isNumber(args[1]) {
			if (compare(args[0], args[1]) > 0) == (name == "max/2") {
				return args[0], nil
			}
			return args[1], nil
		}
	}
	return nil, nil
}
