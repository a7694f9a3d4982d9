package openapi

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// text returns a string value for a definition that is being written. Exports are built from the same
// document.Value type that the parser produces.

func text(s string) *document.Value { return &document.Value{Kind: document.Text, Text: s} }

func number(n int32) *document.Value {
	return &document.Value{Kind: document.Number, Text: strconv.Itoa(int(n))}
}

func boolean(b bool) *document.Value {
	return &document.Value{Kind: document.Bool, Text: strconv.FormatBool(b)}
}

func texts(list []string) *document.Value {
	v := &document.Value{Kind: document.List}
	for _, s := range list {
		v.Items = append(v.Items, text(s))
	}
	return v
}

// field returns a key and value for a map in the exported definition. If v is nil, object leaves the field
// out of the map.
func field(key string, v *document.Value) document.Field {
	return document.Field{Key: key, Value: v}
}

func object(fields ...document.Field) *document.Value {
	v := &document.Value{Kind: document.Map}
	add(v, fields...)
	return v
}

func add(v *document.Value, fields ...document.Field) {
	for _, f := range fields {
		if f.Value != nil {
			v.Fields = append(v.Fields, f)
		}
	}
}

// JSON encodes a value as JSON with the given indentation, or on one line if indent is empty.
func JSON(v *document.Value, indent string) []byte {
	var b bytes.Buffer
	writeJSON(&b, v)
	if indent == "" {
		return b.Bytes()
	}
	var out bytes.Buffer
	if json.Indent(&out, b.Bytes(), "", indent) != nil {
		return b.Bytes()
	}
	return out.Bytes()
}

func writeJSON(b *bytes.Buffer, v *document.Value) {
	switch v.Kind {
	case document.List:
		b.WriteByte('[')
		for i, item := range v.Items {
			if i > 0 {
				b.WriteByte(',')
			}
			writeJSON(b, item)
		}
		b.WriteByte(']')
	case document.Map:
		b.WriteByte('{')
		for i, f := range v.Fields {
			if i > 0 {
				b.WriteByte(',')
			}
			writeText(b, f.Key)
			b.WriteByte(':')
			writeJSON(b, f.Value)
		}
		b.WriteByte('}')
	case document.Text:
		writeText(b, v.Text)
	default:
		b.WriteString(scalar(v))
	}
}

func writeText(b *bytes.Buffer, s string) {
	enc := json.NewEncoder(b)
	enc.SetEscapeHTML(false)
	// Encoding a string cannot fail.
	_ = enc.Encode(s)
	b.Truncate(b.Len() - 1)
}

// scalar returns a number, a boolean or null in JSON syntax. YAML allows more spellings than JSON does.
func scalar(v *document.Value) string {
	if v.Kind == document.Null {
		return "null"
	}
	if b, ok := v.Bool(); ok {
		return strconv.FormatBool(b)
	}
	if json.Valid([]byte(v.Text)) {
		return v.Text
	}
	if n, ok := v.Any().(json.Number); ok {
		return n.String()
	}
	// JSON cannot represent infinity, so write it as a string.
	return strconv.Quote(v.Text)
}

// YAML returns a value as YAML.
func YAML(v *document.Value) ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(node(v)); err != nil {
		return nil, err
	}
	err := enc.Close()
	return b.Bytes(), err
}

// older matches the strings that YAML 1.1 reads as booleans. The YAML library does not quote them when it
// encodes a node.
var older = pattern.Lazy(`^(?i:y|n|yes|no|on|off)$`)

func node(v *document.Value) *yaml.Node {
	switch v.Kind {
	case document.List:
		n := &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}
		for _, item := range v.Items {
			n.Content = append(n.Content, node(item))
		}
		return n
	case document.Map:
		n := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
		for _, f := range v.Fields {
			n.Content = append(n.Content, node(text(f.Key)), node(f.Value))
		}
		return n
	case document.Text:
		n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v.Text}
		switch {
		case older().MatchString(v.Text), strings.ContainsAny(v.Text, "\r\t\u0085\u2028\u2029\ufeff"):
			n.Style = yaml.DoubleQuotedStyle
		case strings.Contains(v.Text, "\n"):
			n.Style = yaml.LiteralStyle
		}
		return n
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: scalar(v)}
}
