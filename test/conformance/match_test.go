package conformance

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
)

// placeholder is a name that stands for one value throughout a sequence. In templates, <String> is
// a part of a type.
var placeholder = regexp.MustCompile(`<[a-z][^<>]*>`)

// anything is a placeholder for a whole value of any type.
var anything = regexp.MustCompile(`^<any \d+>$`)

// accounts matches the account IDs in the recordings: one appears in the responses and another in the calls, which were
// recorded separately. ownAccount is the placeholder that replaces both and is bound to the test's account.
var accounts = regexp.MustCompile(`\b(111111111111|123456789012)\b`)

const ownAccount = "<account>"

// bindings are the values that placeholders stand for.
type bindings map[string]string

// bind gives an unbound placeholder its value. Two placeholders of one kind
// have different values.
func (b bindings) bind(name, value string) bool {
	kind, _, numbered := strings.Cut(name, ":")
	if numbered && value != "" {
		for other, v := range b {
			if k, _, _ := strings.Cut(other, ":"); k == kind && v == value {
				return false
			}
		}
	}
	b[name] = value
	return true
}

// diff compares a response with the recorded response, and binds the placeholders that have no value yet. It returns
// the difference, or an empty string.
func (b bindings) diff(want, have any) string {
	want, have = b.resolve(want, have)
	return cmp.Diff(want, have)
}

// resolve replaces everything in want, the recorded value, that have may determine. It also returns have in the format
// of the recordings.
func (b bindings) resolve(want, have any) (any, any) {
	switch want := want.(type) {
	case map[string]any:
		got, ok := opened(have).(map[string]any)
		if !ok {
			return want, have
		}
		w, h := make(map[string]any), maps.Clone(got)
		for _, k := range slices.Sorted(maps.Keys(want)) {
			key := b.text(k)
			w[key] = want[k]
			if v, ok := got[key]; ok {
				w[key], h[key] = b.resolve(want[k], v)
			}
		}
		return w, h
	case []any:
		got, ok := opened(have).([]any)
		if !ok {
			return want, have
		}
		w, h := slices.Clone(want), slices.Clone(got)
		for i := range min(len(w), len(h)) {
			w[i], h[i] = b.resolve(w[i], h[i])
		}
		return w, h
	case string:
		if anything.MatchString(want) && have != nil {
			return have, have
		}
		if got, ok := have.(string); ok {
			return b.resolveText(want, got), got
		}
	}
	return want, have
}

// opened parses JSON inside a string, because the recordings contain such JSON in parsed form. API Gateway's policies
// have escaped quotes.
func opened(v any) any {
	if text, ok := v.(string); ok {
		var inside any
		if json.Unmarshal([]byte(text), &inside) == nil || json.Unmarshal([]byte(strings.ReplaceAll(text, `\"`, `"`)), &inside) == nil {
			return inside
		}
	}
	return v
}

// text replaces the placeholders that have values, and the account.
func (b bindings) text(s string) string {
	s = accounts.ReplaceAllString(s, b[ownAccount])
	return placeholder.ReplaceAllStringFunc(s, func(name string) string {
		if v, ok := b[name]; ok {
			return v
		}
		return name
	})
}

func (b bindings) resolveText(want, have string) string {
	if want == "<datetime>" {
		want = aDate
	}
	want = b.text(want)
	open := placeholder.FindAllString(want, -1)
	if len(open) == 0 {
		return want
	}
	// The text around placeholders without a value must be as recorded.
	pattern := "^" + placeholder.ReplaceAllString(regexp.QuoteMeta(want), "(.+?)") + "$"
	values := regexp.MustCompile(pattern).FindStringSubmatch(have)
	if values == nil {
		return want
	}
	for i, name := range open {
		if _, ok := b[name]; !ok && !b.bind(name, values[i+1]) {
			return want
		}
	}
	return b.text(want)
}
