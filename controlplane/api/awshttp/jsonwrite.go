package awshttp

import (
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// appendJSON appends a message in AWS's JSON format. It writes the fields that are set, and the lists and
// maps that are non-empty or have the option "always". Only a wrapper of an optional scalar can be null.
// Fields are ordered by number and map entries by key, so equal messages have equal bytes.
func appendJSON(b []byte, msg protoreflect.Message) []byte {
	s := messageShapeOf(msg.Descriptor())
	if s.inner != nil {
		fd := s.inner.desc
		if s.isNullable() && !msg.Has(fd) {
			return append(b, "null"...)
		}
		return appendJSONField(b, fd, msg.Get(fd))
	}
	b = append(b, '{')
	first := true
	for _, m := range s.members {
		if !msg.Has(m.desc) && !m.always {
			continue
		}
		if !first {
			b = append(b, ',')
		}
		first = false
		b = appendJSONString(b, m.json)
		b = append(b, ':')
		b = appendJSONField(b, m.desc, msg.Get(m.desc))
	}
	return append(b, '}')
}

func appendJSONField(b []byte, desc protoreflect.FieldDescriptor, value protoreflect.Value) []byte {
	switch {
	case desc.IsMap():
		return appendJSONMap(b, desc, value.Map())
	case desc.IsList():
		list := value.List()
		b = append(b, '[')
		for i := range list.Len() {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSONValue(b, desc, list.Get(i))
		}
		return append(b, ']')
	}
	return appendJSONValue(b, desc, value)
}

func appendJSONMap(b []byte, desc protoreflect.FieldDescriptor, entries protoreflect.Map) []byte {
	keys := make([]protoreflect.MapKey, 0, entries.Len())
	for key := range entries.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
	b = append(b, '{')
	for i, key := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendJSONString(b, key.String())
		b = append(b, ':')
		b = appendJSONValue(b, desc.MapValue(), entries.Get(key))
	}
	return append(b, '}')
}

func appendJSONValue(b []byte, desc protoreflect.FieldDescriptor, value protoreflect.Value) []byte {
	switch desc.Kind() {
	case protoreflect.MessageKind:
		return appendJSON(b, value.Message())
	case protoreflect.StringKind:
		return appendJSONString(b, value.String())
	case protoreflect.BytesKind:
		return appendJSONString(b, base64.StdEncoding.EncodeToString(value.Bytes()))
	case protoreflect.DoubleKind, protoreflect.FloatKind:
		return appendJSONNumber(b, value.Float())
	}
	// The remaining kinds print as in JSON: true, false and digits.
	return append(b, value.String()...)
}

// appendJSONNumber appends a number with as few digits as possible. An epoch second
// stays a plain integer, never 1.5e+09, because some clients read it as an integer.
func appendJSONNumber(b []byte, n float64) []byte {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return append(b, '0')
	}
	format := byte('f')
	if abs := math.Abs(n); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		format = 'e'
	}
	return strconv.AppendFloat(b, n, format, -1, 64)
}

// appendJSONString appends s as a JSON string, escaping only what JSON requires. Extra escapes would
// lengthen policy documents and confuse clients that compare them as text.
func appendJSONString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c < utf8.RuneSelf {
			if c >= ' ' && c != '"' && c != '\\' {
				i++
				continue
			}
			b = append(b, s[start:i]...)
			switch c {
			case '"', '\\':
				b = append(b, '\\', c)
			case '\n':
				b = append(b, '\\', 'n')
			case '\r':
				b = append(b, '\\', 'r')
			case '\t':
				b = append(b, '\\', 't')
			default:
				b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
			}
			i++
			start = i
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && size == 1 {
			b = append(b, s[start:i]...)
			b = append(b, "\ufffd"...)
			start = i + size
		}
		i += size
	}
	b = append(b, s[start:]...)
	return append(b, '"')
}
