package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	numberedHeading = regexp.MustCompile(`(?m)^## (\d+)\. `)
	testsRow        = regexp.MustCompile(`(?m)^\| (\d+) \| (.*) \|$`)
	codeSpan        = regexp.MustCompile("`([^`]+)`")
)

// TestGuaranteesNameExistingTests checks that the table beside the checkers names tests for each guarantee, and that
// the named directories contain them.
func TestGuaranteesNameExistingTests(t *testing.T) {
	text, err := os.ReadFile("../../docs/internals/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	const tablePath = "chaos/check/README.md"
	table, err := os.ReadFile("../../" + tablePath)
	if err != nil {
		t.Fatal(err)
	}
	guarantees := numberedHeading.FindAllStringSubmatch(string(text), -1)
	rows := testsRow.FindAllStringSubmatch(string(table), -1)
	if len(guarantees) == 0 || len(rows) != len(guarantees) {
		t.Fatalf("there are %d guarantees, and %s names tests for %d", len(guarantees), tablePath, len(rows))
	}
	for i, row := range rows {
		if row[1] != guarantees[i][1] {
			t.Errorf("%s lists guarantee %s in place of %s", tablePath, row[1], guarantees[i][1])
		}
		// Each clause has the form "`TestA` and `TestB` in `directory`".
		for clause := range strings.SplitSeq(row[2], ";") {
			spans := codeSpan.FindAllStringSubmatch(clause, -1)
			if len(spans) < 2 {
				t.Fatalf("%q does not name both a test and a directory", clause)
			}
			dir := spans[len(spans)-1][1]
			source := readTestFiles(t, "../../"+dir)
			for _, name := range spans[:len(spans)-1] {
				if !strings.Contains(source, "\nfunc "+name[1]+"(") {
					t.Errorf("%s names %s, which is not in %s", tablePath, name[1], dir)
				}
			}
		}
	}
}

// readTestFiles returns the source of all test files in a directory.
func readTestFiles(t *testing.T, dir string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}
