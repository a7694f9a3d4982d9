package document

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// mergeTag is the type of the key <<, which takes the fields of another map, or of
// several.
const mergeTag = "!!merge"

// yamlReader converts the nodes of a YAML document to Values. An alias shares the Value of its anchor
// instead of copying it.
type yamlReader struct {
	anchors map[*yaml.Node]*Value
	rules   dialect
	// aliased counts the bytes that aliases have repeated so far, and maxAliased is their limit.
	aliased    int
	maxAliased int
}

func parseYAML(text []byte, rules dialect, maxAliased int) (*Value, error) {
	if err := checkYAMLEntries(text); err != nil {
		return nil, err
	}
	documents := yaml.NewDecoder(bytes.NewReader(text))
	var first, second yaml.Node
	if err := documents.Decode(&first); err != nil {
		return nil, syntaxError(text, err)
	}
	if first.Kind == 0 || len(first.Content) == 0 {
		return nil, ErrEmpty
	}
	err := documents.Decode(&second)
	// Skip empty documents, such as the one that a trailing --- starts.
	for err == nil && (len(second.Content) == 0 || second.Content[0].ShortTag() == "!!null") {
		second = yaml.Node{}
		err = documents.Decode(&second)
	}
	switch {
	case err == nil:
		return nil, place(second.Content[0]).Errorf("a second document begins here: the file may have only one")
	case !errors.Is(err, io.EOF):
		return nil, syntaxError(text, err)
	}
	r := yamlReader{anchors: map[*yaml.Node]*Value{}, rules: rules, maxAliased: maxAliased}
	return r.value(first.Content[0], 0)
}

// after returns an Error located just past the end of before, which is the part of the document that
// precedes the problem.
func after(before, message string) error {
	lastLine := before[strings.LastIndexByte(before, '\n')+1:]
	return &Error{Line: strings.Count(before, "\n") + 1, Column: utf8.RuneCountInString(lastLine) + 1, Message: message}
}

// syntaxError converts an error of the YAML library, which has no column. It adds the column if it can find
// the cause in the text.
func syntaxError(text []byte, err error) error {
	if errors.Is(err, io.EOF) {
		return ErrEmpty
	}
	at := &Error{Line: 1, Column: 1, Message: strings.TrimPrefix(err.Error(), "yaml: ")}
	if m := regexp.MustCompile(`^yaml: line (\d+): (.*)`).FindStringSubmatch(err.Error()); m != nil {
		at.Line, _ = strconv.Atoi(m[1])
		at.Message = m[2]
		if at.Message == "did not find expected alphabetic or numeric character" {
			at.Message = "* and & must be followed by the name of an anchor; to write a wildcard, put the value in quotes: '*'"
		}
		// The library counts lines from 0 in the errors of its parser, and from 1 in those of its scanner.
		if strings.HasPrefix(at.Message, "did not find expected") {
			at.Line++
		}
	}
	if m := regexp.MustCompile(`^unknown anchor '(.*)' referenced$`).FindStringSubmatch(at.Message); m != nil {
		before, _, _ := strings.Cut(string(text), "*"+m[1])
		return after(before, fmt.Sprintf("there is no anchor &%s before this alias", m[1]))
	}
	// The library reports no position for this error.
	if at.Message == "control characters are not allowed" {
		forbidden := func(c rune) bool { return unicode.IsControl(c) && !strings.ContainsRune("\t\n\r\u0085", c) }
		if i := strings.IndexFunc(string(text), forbidden); i >= 0 {
			c, _ := utf8.DecodeRune(text[i:])
			return after(string(text[:i]), fmt.Sprintf("the control character %U, which YAML doesn't allow: delete it", c))
		}
	}
	number := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		if number++; number != at.Line {
			continue
		}
		if lookalike.IsFence([]byte(line)) {
			return strayError(lookalike.Stray{Kind: lookalike.Fence, Line: at.Line, Column: 1})
		}
		if indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]; strings.Contains(indent, "\t") {
			at.Column, at.Message = strings.Index(indent, "\t")+1, "a tab: YAML is indented by spaces"
			return at
		}
	}
	at.Message += PastedNote(string(text))
	return at
}

func place(n *yaml.Node) *Value {
	return &Value{Line: max(n.Line, 1), Column: max(n.Column, 1), values: 1}
}

func (r *yamlReader) value(n *yaml.Node, depth int) (*Value, error) {
	v := place(n)
	if depth > maxDepth {
		return nil, v.Errorf("more than %d levels", maxDepth)
	}
	if n.Kind == yaml.AliasNode {
		value := r.anchors[n.Alias]
		if value == nil {
			return nil, v.Errorf("the alias *%s is used inside its own anchor", n.Value)
		}
		r.aliased += value.size()
		if r.aliased > r.maxAliased {
			err := v.Errorf("aliases repeat more than %d bytes", r.maxAliased)
			err.cause = ErrAliasesTooLarge
			return nil, err
		}
		return value, nil
	}
	var err error
	switch n.Kind {
	case yaml.SequenceNode:
		v.Kind = List
		for _, item := range n.Content {
			if err := r.checkPasted(item); err != nil {
				return nil, err
			}
			value, err := r.value(item, depth+1)
			if err != nil {
				return nil, err
			}
			v.Items = append(v.Items, value)
		}
		err = v.count()
	case yaml.MappingNode:
		err = r.fields(v, n.Content, depth)
	default:
		err = v.scan(n)
		// In lax mode, unquoted words such as yes, no, on and off are booleans, as in YAML 1.1. The single
		// letters y and n remain strings.
		if is := false; r.rules == lax && n.Style == 0 && v.Kind == Text && len(n.Value) > 1 && n.Decode(&is) == nil {
			v.Kind, v.scalar = Bool, is
		}
	}
	if tag, own := strings.CutPrefix(n.Tag, "!"); own && !strings.HasPrefix(tag, "!") {
		v.Tag = tag
	}
	if n.Anchor != "" {
		r.anchors[n] = v
	}
	return v, err
}

// scan reads a scalar. Dates stay text, as in JSON.
func (v *Value) scan(n *yaml.Node) error {
	v.Kind, v.Text = Text, n.Value
	switch n.ShortTag() {
	case "!!null":
		v.Kind = Null
	case "!!bool":
		var b bool
		if err := n.Decode(&b); err != nil {
			return v.Errorf("%q is not true or false", n.Value)
		}
		v.Kind, v.scalar = Bool, b
	case "!!int", "!!float":
		var number any
		if err := n.Decode(&number); err != nil {
			return v.Errorf("%q is not a number", n.Value)
		}
		switch i := number.(type) {
		case int:
			v.scalar = int64(i)
		case int64, uint64, float64:
			v.scalar = i
		default:
			return v.Errorf("%q is not a number", n.Value)
		}
		v.Kind = Number
	}
	return nil
}

// fields reads keys and values, which alternate.
func (r *yamlReader) fields(v *Value, content []*yaml.Node, depth int) error {
	v.Kind = Map
	seen := make(map[string]bool, len(content)/2)
	var merged []*Value
	for i := 0; i+1 < len(content); i += 2 {
		if err := r.checkPastedField(content[i], content[i+1]); err != nil {
			return err
		}
		key, err := r.value(content[i], depth+1)
		if err != nil {
			return err
		}
		if key.Kind > Text {
			return key.Errorf("a key must be text, not %s", key.Kind)
		}
		value, err := r.value(content[i+1], depth+1)
		if err != nil {
			return err
		}
		if content[i].ShortTag() == mergeTag {
			sources := []*Value{value}
			if value.Kind == List {
				sources = value.Items
			}
			for _, source := range sources {
				if source.Kind != Map {
					return key.Errorf("<< takes keys with values, not %s", source.Kind)
				}
				merged = append(merged, source)
			}
			continue
		}
		if seen[key.Text] && r.rules != lax {
			return repeatedKeyError(key)
		}
		seen[key.Text] = true
		v.Fields = append(v.Fields, Field{Key: key.Text, At: key, Value: value})
	}
	for _, source := range merged {
		for _, f := range source.Fields {
			if !seen[f.Key] {
				seen[f.Key] = true
				v.Fields = append(v.Fields, f)
			}
		}
	}
	return v.count()
}
