// Package tree works on the values of templates. They are as encoding/json decodes them, with json.Number for
// numbers, and some of them may not be known yet.
package tree

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Only returns the values with these names. NAME=OTHER renames one.
func Only(from map[string]any, names ...string) map[string]any {
	out := map[string]any{}
	for _, name := range names {
		name, other, renamed := strings.Cut(name, "=")
		if v, ok := from[name]; ok {
			if !renamed {
				other = name
			}
			out[other] = v
		}
	}
	return out
}

// Merged returns the members of two maps. The latter's win.
func Merged(at map[string]any, more any) map[string]any {
	out := maps.Clone(at)
	if out == nil {
		out = map[string]any{}
	}
	m, _ := more.(map[string]any)
	maps.Copy(out, m)
	return out
}

// Or returns a value, or another one if it is nil.
func Or(v, other any) any {
	if v == nil {
		return other
	}
	return v
}

// List returns a list as it is, and another value as a list of itself.
func List(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	if v == nil {
		return nil
	}
	return []any{v}
}

// Words returns texts as a list.
func Words(words []string) []any {
	out := make([]any, len(words))
	for i := range words {
		out[i] = words[i]
	}
	return out
}

// Map returns a map, also of a list of tags.
func Map(v any) map[string]any {
	if m, ok := v.(map[string]any); ok {
		return m
	}
	out := map[string]any{}
	list, _ := v.([]any)
	for _, item := range list {
		if tag, ok := item.(map[string]any); ok {
			out[fmt.Sprint(tag["Key"])] = tag["Value"]
		}
	}
	return out
}

// TagList returns the tags of a resource as a list of keys and values.
func TagList(v any) []any {
	if m, ok := v.(map[string]any); ok {
		var out []any
		for _, key := range slices.Sorted(maps.Keys(m)) {
			out = append(out, map[string]any{"Key": key, "Value": m[key]})
		}
		return out
	}
	return List(v)
}

// String returns a text as it is, and another value as JSON.
func String(v any) string {
	if word, ok := v.(string); ok {
		return word
	}
	out, _ := json.Marshal(v) // which came from JSON
	return string(out)
}

// Joined writes a list as a text with commas, nil if it is empty.
func Joined(v any) any {
	var words []string
	for _, item := range List(v) {
		word, _ := Text(item)
		words = append(words, word)
	}
	if words == nil {
		return nil
	}
	return strings.Join(words, ",")
}

// Same reports whether two values without functions are equal. Numbers and booleans equal
// their texts.
func Same(a, b any) bool {
	x, isText := Text(a)
	y, alsoText := Text(b)
	if isText || alsoText {
		return isText && alsoText && x == y
	}
	switch a := a.(type) {
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, Same)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, Same)
	}
	return a == b
}

// Keys returns the keys of some maps in their order, each once.
func Keys(all ...map[string]any) []string {
	united := map[string]any{}
	for _, m := range all {
		maps.Copy(united, m)
	}
	return slices.Sorted(maps.Keys(united))
}

// Lacking returns the values that a list lacks.
func Lacking(list, from []any) []any {
	return slices.DeleteFunc(slices.Clone(from), func(v any) bool {
		return slices.ContainsFunc(list, func(o any) bool { return Same(o, v) })
	})
}

// Common returns the values of a list that another one has, too.
func Common(list, other []any) []any { return Lacking(Lacking(other, list), list) }

// Text writes a scalar as CloudFormation does.
func Text(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case bool:
		return fmt.Sprint(v), true
	}
	return "", false
}

// Unknown is what is not known before a resource is made. Whatever is computed from it is
// unknown, too.
type Unknown struct{}

// HasUnknown reports whether a value, or a part of it, is Unknown.
func HasUnknown(v any) bool {
	switch v := v.(type) {
	case Unknown:
		return true
	case []any:
		return slices.ContainsFunc(v, HasUnknown)
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), HasUnknown)
	}
	return false
}

// laterKnown stands in change sets for what is known only after a resource is made.
const laterKnown = "{{changeSet:KNOWN_AFTER_APPLY}}"

// Shown replaces what is not known yet, and writes scalars as texts.
func Shown(v any) any {
	switch v := v.(type) {
	case Unknown:
		return laterKnown
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = Shown(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[key] = Shown(v[key])
		}
		return out
	}
	if word, ok := Text(v); ok {
		return word
	}
	return v
}

// Decode returns properties or attributes that were stored.
func Decode(stored string) map[string]any {
	out := map[string]any{}
	d := json.NewDecoder(strings.NewReader(stored))
	d.UseNumber()
	_ = d.Decode(&out) // which json.Marshal has written
	return out
}
