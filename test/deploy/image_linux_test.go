package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const dockerfile = "../../deploy/container/Dockerfile"

// image is what the Dockerfile builds.
type image struct {
	root    string   // directory with the image's files
	command []string // default command of a container
	health  []string // command of the health check
}

var images struct {
	sync.Mutex
	built *image
}

func TestMain(m *testing.M) {
	code := m.Run()
	if images.built != nil {
		os.RemoveAll(images.built.root)
	}
	os.Exit(code)
}

// instructions returns the instructions of the Dockerfile, without comments.
func instructions(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			list = append(list, line)
		}
	}
	return list
}

// build builds the image without a container engine. The commands that fill /image run locally, with another directory
// in place of /image.
func build(t *testing.T) *image {
	t.Helper()
	images.Lock()
	defer images.Unlock()
	if images.built != nil {
		return images.built
	}
	root, err := os.MkdirTemp("", "postern-image-")
	if err != nil {
		t.Fatal(err)
	}
	images.built = &image{root: root}
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	filled := false
	for _, line := range instructions(t) {
		kind, rest, _ := strings.Cut(line, " ")
		switch {
		case kind == "RUN" && strings.Contains(rest, "/image"):
			run := exec.CommandContext(t.Context(), "sh", "-e", "-c", strings.ReplaceAll(rest, "/image", root))
			run.Dir = "../.."
			if out, err := run.CombinedOutput(); err != nil {
				t.Fatalf("run the build step %s: %v\n%s", line, err, out)
			}
		case line == "COPY --from=build /image/ /":
			filled = true
		case kind == "ENTRYPOINT", kind == "CMD":
			images.built.command = append(images.built.command, list(t, rest)...)
		case kind == "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD ")
			images.built.health = list(t, command)
		}
	}
	if !filled {
		t.Fatal("the Dockerfile no longer copies all of /image, which this test relies on")
	}
	return images.built
}

// list returns the words of a command in exec form.
func list(t *testing.T, text string) (words []string) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &words); err != nil {
		t.Fatalf("decoding the list %s failed: %v", text, err)
	}
	return words
}

func TestImage(t *testing.T) {
	n, inside := alone(t)
	if !inside {
		return
	}
	// Each container has its own data directory.
	data := func(t *testing.T) {
		folder := filepath.Join(n.image.root, "data")
		if err := unix.Mount("tmpfs", folder, "tmpfs", 0, "mode=1777"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(folder, unix.MNT_DETACH) })
	}
	t.Run("default command", func(t *testing.T) {
		data(t)
		const user = 65532
		if !slices.Contains(instructions(t), fmt.Sprintf("USER %d:%d", user, user)) {
			t.Error("the Dockerfile has another user")
		}
		n.start(t, n.image.command, &syscall.SysProcAttr{Chroot: n.image.root, Credential: &syscall.Credential{Uid: user, Gid: user}})
		n.ready(t, "127.0.0.1:4782")
	})
	// This follows the Dockerfile's example, with docker run --user.
	t.Run("a node of another user", func(t *testing.T) {
		data(t)
		const example = "server --id n1 --data /data --listen-api 0.0.0.0:4780 --api-names postern.internal"
		text, err := os.ReadFile(dockerfile)
		if err != nil || !strings.Contains(string(text), example) {
			t.Fatalf("the Dockerfile no longer shows %q: %v", example, err)
		}
		command := append([]string{n.image.command[0]}, strings.Fields(example)...)
		n.start(t, append(command, "--listen-admin", "127.0.0.1:4782"), &syscall.SysProcAttr{
			Chroot: n.image.root, Credential: &syscall.Credential{Uid: 1000, Gid: 1000},
		})
		n.ready(t, "127.0.0.1:4782")
	})
	if t.Failed() {
		fmt.Fprintln(t.Output(), "command:", n.image.command)
	}
}
