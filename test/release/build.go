package release

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// root is the repository's directory, as the packages in test see it.
const root = "../.."

// Build builds the binary of a work tree in dir.
func Build(t *testing.T, tree, dir string) (binary string) {
	t.Helper()
	binary = filepath.Join(dir, "postern-old")
	run(t, tree, "go", "build", "-o", binary, "./cmd/postern")
	return binary
}

// Checkout returns a temporary work tree of a commit.
func Checkout(t *testing.T, id string) string {
	t.Helper()
	tree := filepath.Join(t.TempDir(), "tree")
	run(t, root, "git", "worktree", "add", "--detach", tree, id)
	t.Cleanup(func() { run(t, root, "git", "worktree", "remove", "--force", tree) })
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
