package readme

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)#\s]*)(#[^)\s]*)?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	unused  = regexp.MustCompile("[^a-z0-9 _-]")
)

// TestLinks checks that the files and headings exist to which the documents link.
func TestLinks(t *testing.T) {
	read := func(path string) string {
		t.Helper()
		text, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
		}
		return string(text)
	}
	// Headings become anchors as on GitHub.
	anchors := func(page string) (all []string) {
		for _, m := range heading.FindAllStringSubmatch(read(page), -1) {
			all = append(all, "#"+strings.ReplaceAll(unused.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
		}
		return all
	}
	seen := 0
	for _, page := range markdownFiles(t) {
		for _, m := range link.FindAllStringSubmatch(read(page), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			seen++
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
			} else if m[2] != "" && !slices.Contains(anchors(target), m[2]) {
				t.Errorf("%s links to %s%s, which has no such heading", page, m[1], m[2])
			}
		}
	}
	if seen < 100 {
		t.Errorf("only %d links were found", seen)
	}
}

// markdownFiles returns the repository's Markdown files, apart from test data and installed software.
func markdownFiles(t *testing.T) []string {
	t.Helper()
	const root = "../.."
	skipped := []string{"testdata", "node_modules", ".git", ".tools"}
	// This file is documentation, although it is among test data.
	pages := []string{root + "/dnsprop/dnstest/testdata/README.md"}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(skipped, entry.Name()):
			return filepath.SkipDir
		case !entry.IsDir() && filepath.Ext(path) == ".md":
			pages = append(pages, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}
