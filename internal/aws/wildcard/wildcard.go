// Package wildcard matches names, such as those of functions, against configured entries. An entry is an
// exact name or a pattern with * and ?.
package wildcard

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// Valid reports whether a text is a name or a pattern.
func Valid(pattern string) bool {
	_, err := path.Match(pattern, "")
	return err == nil && pattern != "" && !strings.ContainsAny(pattern, " \t\r\n")
}

// Match reports whether pattern matches any of the given forms of a name.
func Match(pattern string, forms ...string) bool {
	// Replace slashes with colons in both the pattern and the names. An ARN may contain slashes, and in
	// path.Match, * does not match a slash.
	pattern = strings.ReplaceAll(pattern, "/", ":")
	return slices.ContainsFunc(forms, func(form string) bool {
		ok, _ := path.Match(pattern, strings.ReplaceAll(form, "/", ":"))
		return ok
	})
}

// Sort puts the most specific first: names before patterns, longer patterns before shorter
// ones.
func Sort[T any](list []T, pattern func(T) string) {
	slices.SortStableFunc(list, func(a, b T) int {
		return cmp.Or(cmp.Compare(vague(pattern(a)), vague(pattern(b))), cmp.Compare(len(pattern(b)), len(pattern(a))))
	})
}

func vague(pattern string) int {
	return min(1, strings.Count(pattern, "*")+strings.Count(pattern, "?"))
}
