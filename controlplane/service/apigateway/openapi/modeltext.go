package openapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

// AWS reformats the models of an imported definition, with the keywords in a fixed order and on several
// lines. Postern does the same, because Terraform and drift checks compare the text.

// PlainSchema returns a normalized form of a model's schema, which ignores white space and the order of
// keys and of required properties.
func PlainSchema(schema string) string {
	d := json.NewDecoder(strings.NewReader(schema))
	d.UseNumber()
	var v any
	if d.Decode(&v) != nil {
		return schema
	}
	sortSets(v)
	plain, err := json.Marshal(v)
	if err != nil {
		return schema
	}
	return string(plain)
}

// sortSets sorts the lists of a schema whose order means nothing: required properties, and allowed
// values.
func sortSets(v any) {
	switch v := v.(type) {
	case []any:
		for _, each := range v {
			sortSets(each)
		}
	case map[string]any:
		for name, each := range v {
			if list, ok := each.([]any); ok && (name == "required" || name == "enum") {
				slices.SortFunc(list, func(a, b any) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
			} else if name != "default" {
				sortSets(each)
			}
		}
	}
}

// order lists schema keywords in the order in which AWS writes them.
var order = strings.Fields(`default title multipleOf maximum exclusiveMaximum minimum exclusiveMinimum maxLength minLength pattern
	maxItems minItems uniqueItems maxProperties minProperties required type not properties additionalProperties description format $ref
	enum items allOf anyOf oneOf id definitions patternProperties dependencies additionalItems`)

// keywords is the set of the schema keywords that the variable order lists.
var keywords = func() map[string]bool {
	all := make(map[string]bool, len(order))
	for _, name := range order {
		all[name] = true
	}
	return all
}()

// switches is the set of schema keywords whose value can be a boolean. An import also accepts such a
// boolean written as a string.
var switches = map[string]bool{
	"uniqueItems": true, "exclusiveMaximum": true, "exclusiveMinimum": true, "additionalProperties": true, "additionalItems": true,
}

// arranged returns a schema with its keywords in AWS's order. A value that is not a schema is returned
// unchanged.
func arranged(schema *document.Value) *document.Value {
	if schema.Kind != document.Map {
		return schema
	}
	out := *schema
	out.Fields = slices.Clone(schema.Fields)
	for i := range out.Fields {
		f := &out.Fields[i]
		switch f.Key {
		case "properties", "patternProperties", "definitions", "dependencies":
			named := *f.Value
			named.Fields = slices.Clone(named.Fields)
			for j := range named.Fields {
				named.Fields[j].Value = arranged(named.Fields[j].Value)
			}
			f.Value = &named
		case "not", "items", "additionalItems", "additionalProperties", "allOf", "anyOf", "oneOf":
			list := *f.Value
			list.Items = slices.Clone(list.Items)
			for j := range list.Items {
				list.Items[j] = arranged(list.Items[j])
			}
			f.Value = arranged(&list)
		}
	}
	slices.SortStableFunc(out.Fields, func(a, b document.Field) int {
		return cmp.Compare(slices.Index(order, a.Key), slices.Index(order, b.Key))
	})
	return &out
}

// maxIndented is the total size of models, in bytes, above which they are stored without indentation.
// Indenting deeply nested models would multiply the size of a large definition.
const maxIndented = 2 << 20

// indented returns a value as multi-line JSON in the style of the Java library Jackson.
func indented(v *document.Value) string {
	var b strings.Builder
	indent(&b, v, "\n")
	return b.String()
}

// indent writes a value. line is a line break with the current indentation.
func indent(b *strings.Builder, v *document.Value, line string) {
	if b.Len() > maxIndented {
		// The output is over the limit and will be discarded.
		return
	}
	switch {
	case v.Kind == document.List && len(v.Items) > 0:
		for i, item := range v.Items {
			b.WriteString([]string{"[ ", ", "}[min(i, 1)])
			indent(b, item, line)
		}
		b.WriteString(" ]")
	case v.Kind == document.List:
		b.WriteString("[ ]")
	case v.Kind == document.Map && len(v.Fields) > 0:
		for i, f := range v.Fields {
			b.WriteString([]string{"{", ","}[min(i, 1)] + line + "  ")
			b.Write(JSON(text(f.Key), ""))
			b.WriteString(" : ")
			indent(b, f.Value, line+"  ")
		}
		b.WriteString(line + "}")
	case v.Kind == document.Map:
		b.WriteString("{ }")
	default:
		b.Write(JSON(v, ""))
	}
}
