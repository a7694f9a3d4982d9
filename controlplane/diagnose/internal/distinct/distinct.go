// Package distinct builds short lists that keep their order and contain no item twice.
package distinct

import "slices"

// Append appends the items that a slice does not contain yet.
func Append[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
