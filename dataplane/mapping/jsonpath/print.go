package jsonpath

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"
)

// ErrTooLong is returned for a value whose text is longer than allowed, and for one that
// is nested deeper than MaxDepth, as a value that contains itself is.
var ErrTooLong = errors.New("the printed value is too long or too deeply nested")

// AppendJSON appends a value as compact JSON, of at most max bytes.
func AppendJSON(dst []byte, v any, max int) ([]byte, error) {
	p := printer{dst: dst, max: len(dst) + max}
	err := p.json(v, 0)
	return p.dst, err
}

// AppendText appends a value as Java prints it, in at most max bytes: strings without
// quotes, {k=v} for objects, and arrays as JSON in which slashes are escaped.
func AppendText(dst []byte, v any, max int) ([]byte, error) {
	p := printer{dst: dst, max: len(dst) + max, slashes: true}
	err := p.text(v, 0)
	return p.dst, err
}

type printer struct {
	dst []byte
	max int
	// slashes is true if slashes are escaped.
	slashes bool
}

func (p *printer) full(depth int) bool { return len(p.dst) > p.max || depth > MaxDepth }

func (p *printer) text(v any, depth int) error {
	if p.full(depth) {
		return ErrTooLong
	}
	switch v := v.(type) {
	case string:
		p.dst = append(p.dst, v...)
		return nil
	case unread:
		p.dst = append(p.dst, *v...)
		return nil
	case float64:
		p.dst = appendDouble(p.dst, v)
		return nil
	case *Map:
		return p.list('{', '}', ", ", len(v.members), func(i int) error {
			p.dst = append(append(p.dst, v.members[i].Name...), '=')
			return p.text(v.members[i].Value, depth+1)
		})
	case *Member:
		p.dst = append(append(p.dst, v.Name...), '=')
		return p.text(v.Value, depth+1)
	case *List:
		if v.Java {
			return p.list('[', ']', ", ", len(v.Items), func(i int) error { return p.text(v.Items[i], depth+1) })
		}
	}
	return p.json(v, depth)
}

func (p *printer) json(v any, depth int) error {
	if p.full(depth) {
		return ErrTooLong
	}
	switch v := v.(type) {
	case bool:
		p.dst = strconv.AppendBool(p.dst, v)
	case int64:
		p.dst = strconv.AppendInt(p.dst, v, 10)
	case float64:
		if math.IsInf(v, 0) || math.IsNaN(v) {
			// JSON cannot represent this number.
			p.dst = append(p.dst, "null"...)
		} else {
			p.dst = appendDouble(p.dst, v)
		}
	case *big.Int:
		p.dst = v.Append(p.dst, 10)
	case Decimal:
		p.dst = append(p.dst, v...)
	case string:
		p.dst = appendQuoted(p.dst, v, p.slashes)
	case unread:
		p.dst = appendQuoted(p.dst, *v, p.slashes)
	case *List:
		return p.list('[', ']', ",", len(v.Items), func(i int) error { return p.json(v.Items[i], depth+1) })
	case *Map:
		return p.list('{', '}', ",", len(v.members), func(i int) error {
			p.dst = append(appendQuoted(p.dst, v.members[i].Name, p.slashes), ':')
			return p.json(v.members[i].Value, depth+1)
		})
	default:
		p.dst = append(p.dst, "null"...)
	}
	return nil
}

func (p *printer) list(open, end byte, separator string, n int, item func(int) error) error {
	p.dst = append(p.dst, open)
	for i := range n {
		if i > 0 {
			p.dst = append(p.dst, separator...)
		}
		if err := item(i); err != nil {
			return err
		}
	}
	p.dst = append(p.dst, end)
	return nil
}

const hexDigits = "0123456789ABCDEF"

func appendQuoted(dst []byte, s string, slashes bool) []byte {
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c < 0x7f && c != '"' && c != '\\' && (c != '/' || !slashes) {
			i++
			continue
		}
		r, size := rune(c), 1
		if c >= utf8.RuneSelf {
			r, size = utf8.DecodeRuneInString(s[i:])
			if !(r < 0xa0 || r >= 0x2000 && r < 0x2100) {
				i += size
				continue
			}
		}
		dst = append(dst, s[start:i]...)
		if j := strings.IndexByte("\"\\/\b\f\n\r\t", c); j >= 0 {
			dst = append(dst, '\\', `"\/bfnrt`[j])
		} else {
			dst = append(dst, '\\', 'u', hexDigits[r>>12&15], hexDigits[r>>8&15], hexDigits[r>>4&15], hexDigits[r&15])
		}
		i += size
		start = i
	}
	return append(append(dst, s[start:]...), '"')
}

// DoubleText returns a floating-point number as Java's Double.toString does, with at
// least one digit after the point.
func DoubleText(f float64) string { return string(appendDouble(nil, f)) }

func appendDouble(dst []byte, f float64) []byte {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case f == 0 || abs >= 1e-3 && abs < 1e7:
		start := len(dst)
		dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
		for _, c := range dst[start:] {
			if c == '.' {
				return dst
			}
		}
		return append(dst, ".0"...)
	}
	text := strconv.FormatFloat(f, 'e', -1, 64)
	mantissa, exponent, _ := strings.Cut(text, "e")
	dst = append(dst, mantissa...)
	if !strings.Contains(mantissa, ".") {
		dst = append(dst, ".0"...)
	}
	n, _ := strconv.Atoi(exponent)
	return strconv.AppendInt(append(dst, 'E'), int64(n), 10)
}
