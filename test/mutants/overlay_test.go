package mutants

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// The faults are in a patch, faults.diff, which `go build -overlay` applies to the source, so the
// product itself contains none of them. When a change moves the code around a fault, merge the patch,
// resolve any conflicts that git reports, and regenerate the patch. Run these commands in the
// directory that contains go.mod:
//
//	git apply --3way test/mutants/faults.diff
//	git diff HEAD -- ':!test/mutants' >test/mutants/faults.diff
//	git checkout HEAD -- ':!test/mutants'

var patchedIn = flag.String("patched", "", "write the patched files and overlay.json into this directory; ./... leaves it out if its name begins with _")

// TestOverlay prepares the builds for `make mutants`. The builds behave normally unless the environment variable MUTANT
// names a fault.
func TestOverlay(t *testing.T) {
	if *patchedIn == "" {
		t.Skip("`make mutants` runs this")
	}
	if err := prepare(*patchedIn); err != nil {
		t.Fatal(err)
	}
}

// chosen is the source file that is added to each package that has a fault.
const chosen = `package %s

import (
	"os"
	"time"
)

var mutant, processStart = os.Getenv("MUTANT"), time.Now()

func mutated(name string) bool { return name == mutant }
`

var (
	patched = regexp.MustCompile(`(?m)^\+\+\+ b/(.*)$`)
	clause  = regexp.MustCompile(`(?m)^package (\w+)$`)
)

func prepare(dir string) error {
	diff, err := os.ReadFile("faults.diff")
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	replace := map[string]string{}
	write := func(name string, text []byte) error {
		to := filepath.Join(dir, name)
		replace[filepath.Join(root, name)] = to
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		return os.WriteFile(to, text, 0o644)
	}
	for _, found := range patched.FindAllSubmatch(diff, -1) {
		name := string(found[1])
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return err
		}
		if err := write(name, text); err != nil {
			return err
		}
		helper := fmt.Appendf(nil, chosen, clause.FindSubmatch(text)[1])
		if err := write(filepath.Join(filepath.Dir(name), "mutated.go"), helper); err != nil {
			return err
		}
	}
	inside, err := filepath.Rel(root, dir)
	if err != nil {
		return err
	}
	cmd := exec.Command("git", "apply", "--directory", filepath.ToSlash(inside), "test/mutants/faults.diff")
	cmd.Dir = root
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("faults.diff no longer fits the source: %w\n%s", err, said)
	}
	overlay, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644)
}
