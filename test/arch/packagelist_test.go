package arch

import (
	"flag"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the package list in the manual")

const (
	packagesPage     = "../../docs/internals/packages.md"
	updateCommand    = "go test ./test/arch -run TestPackageList -update"
	packageListStart = "<!-- Generated from package comments by: " + updateCommand + " -->\n"
	packageListEnd   = "<!-- End of the generated list. -->\n"
)

// listedDirectories are the directories whose immediate packages appear in the manual.
var listedDirectories = []string{"controlplane", "controlplane/api", "controlplane/diagnose", "dataplane", "dnsprop"}

// TestPackageList checks that the manual describes each core package with the first sentence of its comment.
func TestPackageList(t *testing.T) {
	page, err := os.ReadFile(packagesPage)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, hasStart := strings.Cut(string(page), packageListStart)
	got, after, hasEnd := strings.Cut(rest, packageListEnd)
	if !hasStart || !hasEnd {
		t.Fatalf("%s must contain %q and then %q", packagesPage, packageListStart, packageListEnd)
	}
	want := formatPackageList(t, packages(t))
	if *update {
		updated := before + packageListStart + want + packageListEnd + after
		if err := os.WriteFile(packagesPage, []byte(updated), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the package list is stale; run `%s` (-want +got):\n%s", updateCommand, diff)
	}
}

// formatPackageList returns a Markdown table for each of listedDirectories.
func formatPackageList(t *testing.T, all []pkg) string {
	t.Helper()
	var list strings.Builder
	for _, dir := range listedDirectories {
		var rows []string
		for _, p := range all {
			if path.Dir(p.ImportPath) != module+"/"+dir {
				continue
			}
			name := path.Base(p.ImportPath)
			summary := strings.TrimPrefix(p.Doc, "Package "+name+" ")
			rows = append(rows, fmt.Sprintf("| %s | %s |\n", name, strings.ReplaceAll(summary, "|", `\|`)))
		}
		if len(rows) == 0 {
			t.Fatalf("%s contains no packages: correct listedDirectories", dir)
		}
		slices.Sort(rows)
		fmt.Fprintf(&list, "\n| in `%s/` | what the package does |\n| --- | --- |\n%s", dir, strings.Join(rows, ""))
	}
	return list.String() + "\n"
}
