package service_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/service"
)

// The pages together form the sorted list, whatever the order of the input, and a page visits each item
// once.
func TestPage(t *testing.T) {
	const all = 1000
	for name, place := range map[string]func(i int) int{
		"sorted":   func(i int) int { return i },
		"reversed": func(i int) int { return all - 1 - i },
		"mixed":    func(i int) int { return i * 7 % all },
	} {
		for _, n := range []int{1, 25, 499, 500, all, 2 * all} {
			var things []string
			for i := range all {
				things = append(things, fmt.Sprintf("%04d", place(i)))
			}
			var got []string
			for more := true; more; {
				after, looks := "", 0
				if len(got) > 0 {
					after = got[len(got)-1]
				}
				page, last := service.Page(things, func(s string) string { looks++; return s }, after, n)
				if more = last != nil; more && *last != page[len(page)-1] {
					t.Fatalf("%s, %d a page: %q is said to be the last of %q", name, n, *last, page)
				}
				if got = append(got, page...); looks != all || more != (len(got) < all) || len(page) != min(n, all-len(got)+len(page)) {
					t.Fatalf("%s, %d a page: %d after %q, more: %v, %d looks", name, n, len(page), after, more, looks)
				}
			}
			if len(got) != all || !slices.IsSorted(got) {
				t.Errorf("%s, %d a page: %d things, sorted: %v", name, n, len(got), slices.IsSorted(got))
			}
		}
	}
}

func BenchmarkPage(b *testing.B) {
	var things []string
	for i := range 10_000 {
		things = append(things, fmt.Sprintf("%05d", i*7%10_000))
	}
	for b.Loop() {
		service.Page(things, func(s string) string { return s }, "05000", 25)
	}
}
