package clusters

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/lockedfile"
)

// binaryVariable names a binary that is known to be current. `make test-slow` sets it.
const binaryVariable = "POSTERN_TEST_BINARY"

// Build compiles this module's binary into dir.
//
// The go command does not cache the result of linking, which takes seconds, but it leaves a current output file alone.
// All tests therefore build the same file in bin/test, and copy that file.
func Build(ctx context.Context, dir string) (binary string, err error) {
	binary = filepath.Join(dir, "postern")
	if current := os.Getenv(binaryVariable); current != "" {
		return binary, copyExecutable(current, binary)
	}
	goMod, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	shared := filepath.Join(filepath.Dir(strings.TrimSpace(string(goMod))), "bin", "test", "postern")
	if err := os.MkdirAll(filepath.Dir(shared), 0o755); err != nil {
		return "", err
	}
	unlock, err := lockedfile.MutexAt(shared + ".lock").Lock()
	if err != nil {
		return "", err
	}
	defer unlock()
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", shared, "github.com/posternhq/postern/cmd/postern")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build postern: %w\n%s", err, out)
	}
	return binary, copyExecutable(shared, binary)
}

// copyExecutable copies a program that the caller may start at once. A process that another goroutine forks would
// inherit the open file for a moment, and the kernel refuses to run a file that is open for writing.
func copyExecutable(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(to, content, 0o755)
}
