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

// Build compiles this module's binary into dir.
//
// The go command does not cache the result of linking, which takes seconds, but it leaves a current output file alone.
// All tests therefore build the same file in bin/test, and copy that file.
func Build(ctx context.Context, dir string) (binary string, err error) {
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
	cmd := exec.CommandContext(ctx, "go", "build", "-o", shared, "github.com/posternhq/postern/cmd/postern")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build postern: %w\n%s", err, out)
	}
	content, err := os.ReadFile(shared)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "postern")
	return binary, writeExecutable(binary, content)
}

// writeExecutable writes a program that the caller may start at once. A process that another goroutine forks would
// inherit the open file for a moment, and the kernel refuses to run a file that is open for writing.
func writeExecutable(name string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(name, content, 0o755)
}
