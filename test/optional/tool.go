package optional

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// A probe is a command line that succeeds if a program can do what the tests need.
type probe struct {
	need string
	args []string
}

// probes lists the programs for which being on the PATH is not enough: they may be too old, or be a version manager's
// stub with no version installed.
var probes = map[string]probe{
	"aws":         {"a working AWS CLI", []string{"--version"}},
	"curl":        {"curl 7.75 or later", []string{"--aws-sigv4", "aws:amz", "--version"}},
	"java":        {"a working Java runtime", []string{"-version"}},
	"moto_server": {"moto with its server (pip install 'moto[server]')", []string{"--help"}},
	"node":        {"Node.js 26 or later", []string{"-e", "process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)"}},
	"podman":      {"a podman that can manage containers", []string{"info"}},
	"python3":     {"Python 3.8 or later", []string{"-c", "import sys; sys.exit(sys.version_info < (3, 8))"}},
}

// probeTimeout bounds one probe. Some probes download what the test needs.
const probeTimeout = 10 * time.Minute

// probed maps the path of a program to a function that returns the result of its probe.
var probed sync.Map

// Tool returns the path of a program. It skips the test under -short, and if the program is
// missing or fails its probe.
func Tool(t testing.TB, name string) string {
	t.Helper()
	Long(t, "the test runs "+name)
	path, err := exec.LookPath(name)
	if err != nil {
		// Debian installs servers in a directory that is only on root's PATH.
		path, err = exec.LookPath(filepath.Join("/usr/sbin", name))
	}
	if err != nil {
		Missing(t, name+" is not installed")
	}
	if p, ok := probes[name]; ok {
		result, _ := probed.LoadOrStore(path, sync.OnceValue(func() error { return try("", path, p.args...) }))
		if err := result.(func() error)(); err != nil {
			Missing(t, fmt.Sprintf("the test needs %s: %v", p.need, err))
		}
	}
	return path
}

// Capability runs a command in dir, and skips the test unless the command succeeds. The argument
// need names what the command probes for, such as "nginx with the stream module".
func Capability(t testing.TB, need, dir, program string, args ...string) {
	t.Helper()
	if err := try(dir, Tool(t, program), args...); err != nil {
		Missing(t, fmt.Sprintf("the test needs %s: %v", need, err))
	}
}

// Commit skips the test unless dir is in a git repository that contains the commit. A source
// archive has no history, and a shallow clone has only a part of it.
func Commit(t testing.TB, dir, commit string) {
	t.Helper()
	Capability(t, "a clone with commit "+commit, dir, "git", "cat-file", "-e", commit+"^{commit}")
}

// Modules skips the test unless the dependencies of the Go module in dir are in the module cache
// or can be downloaded.
func Modules(t testing.TB, dir string) {
	t.Helper()
	Capability(t, "the network or a module cache with the modules of "+dir, dir, "go", "mod", "download")
}

func try(dir, program string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		line, _, _ := bytes.Cut(bytes.TrimSpace(out), []byte("\n"))
		return fmt.Errorf("%s: %w: %s", filepath.Base(program), err, line)
	}
	return nil
}
