package cloudformation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// values are the members of a request, by the names that AWS has for them.
type values = map[string]any

func (s *step) text(name string) string {
	word, _ := text(s.values[name])
	return word
}

// only returns the values with these names. NAME=OTHER renames one.
func only(from values, names ...string) values {
	out := values{}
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

// merged returns the members of two maps. The latter's win.
func merged(at values, more any) values {
	out := maps.Clone(at)
	if out == nil {
		out = values{}
	}
	m, _ := more.(map[string]any)
	maps.Copy(out, m)
	return out
}

func or(v, other any) any {
	if v == nil {
		return other
	}
	return v
}

func listOf(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	if v == nil {
		return nil
	}
	return []any{v}
}

func wordList(words []string) []any {
	out := make([]any, len(words))
	for i := range words {
		out[i] = words[i]
	}
	return out
}

// mapOf returns a map, also of a list of tags.
func mapOf(v any) map[string]any {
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

// tagList returns the tags of a resource as a list of keys and values.
func tagList(v any) []any {
	if m, ok := v.(map[string]any); ok {
		var out []any
		for _, key := range slices.Sorted(maps.Keys(m)) {
			out = append(out, values{"Key": key, "Value": m[key]})
		}
		return out
	}
	return listOf(v)
}

// asText returns a document as services take it.
func asText(v any) string {
	if word, ok := v.(string); ok {
		return word
	}
	out, _ := json.Marshal(v) // which came from JSON
	return string(out)
}

// joined writes a list as a text with commas, nil if it is empty.
func joined(v any) any {
	var words []string
	for _, item := range listOf(v) {
		word, _ := text(item)
		words = append(words, word)
	}
	if words == nil {
		return nil
	}
	return strings.Join(words, ",")
}

// same reports whether two values without functions are equal. Numbers and booleans equal
// their texts.
func same(a, b any) bool {
	x, isText := text(a)
	y, alsoText := text(b)
	if isText || alsoText {
		return isText && alsoText && x == y
	}
	switch a := a.(type) {
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, same)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, same)
	}
	return a == b
}

// keysOf returns the keys of some maps in their order, each once.
func keysOf(all ...values) []string {
	united := values{}
	for _, m := range all {
		maps.Copy(united, m)
	}
	return slices.Sorted(maps.Keys(united))
}

// lacking returns the values that a list lacks.
func lacking(list, from []any) []any {
	return slices.DeleteFunc(slices.Clone(from), func(v any) bool {
		return slices.ContainsFunc(list, func(o any) bool { return same(o, v) })
	})
}

// common returns the values of a list that another one has, too.
func common(list, other []any) []any { return lacking(lacking(other, list), list) }

// has reports whether a name is among some.
func has(names, name string) bool { return slices.Contains(strings.Fields(names), name) }

// text writes a scalar as CloudFormation does.
func text(v any) (string, bool) {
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
