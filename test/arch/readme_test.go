package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestReadmesListEveryDirectory(t *testing.T) {
	row := regexp.MustCompile(`(?m)^\| \[[^]]+\]\(([^)]+)\)`)
	for _, dir := range []string{"chaos", "test"} {
		text, err := os.ReadFile(filepath.Join("../..", dir, "README.md"))
		if err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(filepath.Join("../..", dir))
		if err != nil {
			t.Fatal(err)
		}
		var listed, present []string
		for _, match := range row.FindAllSubmatch(text, -1) {
			listed = append(listed, string(match[1]))
		}
		slices.Sort(listed)
		for _, entry := range entries {
			if entry.IsDir() && entry.Name()[0] != '.' {
				present = append(present, entry.Name())
			}
		}
		if diff := cmp.Diff(present, listed); diff != "" {
			t.Errorf("%s/README.md needs one row for each directory (-missing +surplus):\n%s", dir, diff)
		}
	}
}
