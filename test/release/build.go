package release

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

// root is the repository's directory, as the packages in test see it.
const root = "../.."

// Build builds the binary of a commit in dir. It skips the test if the commit or its modules are unavailable.
func Build(t *testing.T, commit, dir string) (binary string) {
	t.Helper()
	binary = filepath.Join(dir, "postern-old")
	run(t, checkout(t, commit), "go", "build", "-o", binary, "./cmd/postern")
	return binary
}

// checkout returns a temporary work tree of a commit. It skips the test if the commit or its modules are unavailable.
func checkout(t *testing.T, id string) string {
	t.Helper()
	optional.Commit(t, root, id)
	tree := filepath.Join(t.TempDir(), "tree")
	run(t, root, "git", "worktree", "add", "--detach", tree, id)
	t.Cleanup(func() { run(t, root, "git", "worktree", "remove", "--force", tree) })
	optional.Modules(t, tree)
	return tree
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}
