package service

import (
	"slices"
	"strings"
)

// Page returns one page of a list: the n items with the smallest keys greater than after, in key order. If
// more items remain, it also returns the key of the page's last item. It avoids sorting the whole list,
// because clients read long lists in hundreds of pages.
func Page[T any](things []T, key func(T) string, after string, n int) (page []T, last *string) {
	type keyed struct {
		key   string
		thing T
	}
	// first holds the candidates for the page, plus the item that follows the page.
	var first []keyed
	// Keys at or after end cannot be on the page.
	end := ""
	trim := func() {
		slices.SortFunc(first, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
		if len(first) > n {
			first, end = first[:n+1], first[n].key
		}
	}
	for _, t := range things {
		k := key(t)
		if after != "" && k <= after || end != "" && k >= end {
			continue
		}
		if first = append(first, keyed{k, t}); len(first) == 2*(n+1) {
			trim()
		}
	}
	trim()
	for _, f := range first[:min(n, len(first))] {
		page = append(page, f.thing)
	}
	if len(first) > n {
		last = &first[n-1].key
	}
	return page, last
}
