package sandbox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/wording"
)

const (
	// maxCopyBytes limits a copy, so that a wrong directory does not fill the disk.
	maxCopyBytes = 8 << 30
	// maxIgnoredFileBytes is more than the largest package of a function.
	maxIgnoredFileBytes = 256 << 20
)

// trim drops the entries that are large, and that Git ignores or only a link leads to. Smaller ones stay, because they
// include dependencies, build results and settings. dir is the user's working directory.
func (c *copier) trim(ctx context.Context, dir string) error {
	// Terraform's providers are programs of several hundred megabytes.
	isLarge := func(e entry) bool { return e.size > maxIgnoredFileBytes && !isExecutable(e.mode) }
	total := c.size()
	if total <= maxCopyBytes && !slices.ContainsFunc(c.entries, isLarge) {
		return nil
	}
	optional := c.ignoredPaths(ctx)
	for _, path := range c.linked {
		optional[path] = true
	}
	maps.DeleteFunc(optional, func(path string, _ bool) bool { return contains(path, dir) })

	dropped := map[string]bool{}
	sizes := map[string]int64{}
	for _, e := range c.entries {
		switch tree := enclosing(optional, e.from); {
		case tree == "":
		case isLarge(e):
			dropped[e.from] = true
			total -= e.size
		default:
			sizes[tree] += e.size
		}
	}
	isNeeded := func(tree string) bool { return isDependency(tree) && contains(filepath.Dir(tree), dir) }
	for _, tree := range slices.SortedFunc(maps.Keys(sizes), func(a, b string) int {
		return cmp.Or(cmp.Compare(sizes[b], sizes[a]), strings.Compare(a, b))
	}) {
		if total > maxCopyBytes && !isNeeded(tree) {
			dropped[tree] = true
			total -= sizes[tree]
		}
	}
	if total > maxCopyBytes {
		return fmt.Errorf("it is larger than %d GiB: let Git ignore its large files, or name a smaller directory with --project",
			maxCopyBytes>>30)
	}
	c.entries = slices.DeleteFunc(c.entries, func(e entry) bool { return enclosing(dropped, e.from) != "" })
	var names []string
	for _, path := range slices.Sorted(maps.Keys(dropped)) {
		names = append(names, wording.Word(strings.TrimPrefix(path, c.Project+string(filepath.Separator))))
	}
	if len(names) > 0 {
		fmt.Fprintf(c.log, "The copy leaves out what is large and not in Git: %s.\n", wording.ShortList(names))
	}
	return nil
}

func (c *copier) size() (total int64) {
	for _, e := range c.entries {
		total += e.size
	}
	return total
}

// enclosing returns the innermost member of a set that is the path or one of its parents, or "".
func enclosing(set map[string]bool, path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if set[path] {
			return path
		}
	}
	return ""
}
