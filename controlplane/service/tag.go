package service

import (
	"slices"
	"strings"
)

// IsReservedTag reports whether callers are forbidden to set a tag with this key, which is the case for the
// prefix "aws:". Keys starting with "aws:cloudformation:" are allowed, because CloudFormation stacks tag
// their resources through the same operations as any other caller.
func IsReservedTag(key string) bool {
	key = strings.ToLower(key)
	return strings.HasPrefix(key, "aws:") && !strings.HasPrefix(key, "aws:cloudformation:")
}

// WithTags returns tags with the tags in more added or replaced, sorted by key.
func WithTags[T interface{ GetKey() string }](tags, more []T) []T {
	for _, t := range more {
		tags = append(WithoutTags(tags, t.GetKey()), t)
	}
	slices.SortFunc(tags, func(a, b T) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	return tags
}

// WithoutTags returns a copy of tags without the tags that have the given keys.
func WithoutTags[T interface{ GetKey() string }](tags []T, keys ...string) []T {
	return slices.DeleteFunc(slices.Clone(tags), func(t T) bool { return slices.Contains(keys, t.GetKey()) })
}
