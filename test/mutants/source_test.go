package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

var asked = regexp.MustCompile(`mutated\("([a-z-]+)"\)`)

// Each mutant in the table is in faults.diff, and vice versa.
func TestTable(t *testing.T) {
	diff, err := os.ReadFile("faults.diff")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, match := range asked.FindAllSubmatch(diff, -1) {
		found[string(match[1])] = true
	}
	var names []string
	for _, m := range mutations {
		names = append(names, m.name)
	}
	for _, m := range searchMutants {
		names = append(names, m.name)
	}
	for _, name := range names {
		if !found[name] {
			t.Errorf("%s is not in faults.diff", name)
		}
		delete(found, name)
	}
	for name := range found {
		t.Errorf("%s is not in the table", name)
	}
}

// The faults apply to the current source. overlay_test.go explains how to repair faults.diff.
func TestFaultsFit(t *testing.T) {
	git := optional.Tool(t, "git")
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), git, "apply", "--check", "test/mutants/faults.diff")
	cmd.Dir = root
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("git apply --check of faults.diff failed: %v: %s", err, said)
	}
}
