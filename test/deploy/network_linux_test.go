package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// network is a network namespace that one test has to itself.
type network struct{ image *image }

// imageVariable is the environment variable that passes the image, as JSON, to a test that runs in its own network
// namespace.
const imageVariable = "POSTERN_TEST_IMAGE"

// alone reruns the calling test in new network and mount namespaces, in which all ports are free. It returns true in
// the rerun, and false in the original process once the rerun has finished.
func alone(t *testing.T) (n *network, inside bool) {
	t.Helper()
	if text := os.Getenv(imageVariable); text != "" {
		var described struct {
			Root            string
			Command, Health []string
		}
		if err := json.Unmarshal([]byte(text), &described); err != nil {
			t.Fatal(err)
		}
		loopbackUp(t)
		return &network{&image{described.Root, described.Command, described.Health}}, true
	}
	optional.Namespaces(t)
	i := build(t)
	text, err := json.Marshal(map[string]any{"Root": i.root, "Command": i.command, "Health": i.health})
	if err != nil {
		t.Fatal(err)
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	again.Env = append(os.Environ(), imageVariable+"="+string(text))
	again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := again.CombinedOutput()
	if err != nil {
		t.Errorf("the command failed: %v\n%s", err, out)
	} else if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skipf("%s", out)
	}
	return nil, false
}

func loopbackUp(t *testing.T) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		t.Fatal(err)
	}
	lo.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo); err != nil {
		t.Fatal(err)
	}
}

// start runs a command until the test ends, in an empty environment.
func (n *network) start(t *testing.T, command []string, as *syscall.SysProcAttr) *exec.Cmd {
	t.Helper()
	cmd := &exec.Cmd{Path: command[0], Args: command, Dir: "/", Env: []string{}, Stdout: t.Output(), Stderr: t.Output(), SysProcAttr: as}
	n.launch(t, cmd)
	return cmd
}

func (n *network) launch(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if err := cmd.Start(); err != nil {
		t.Fatalf("starting %v failed: %v", cmd.Args, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := <-ended; err != nil {
			t.Errorf("%v exited with %v after SIGTERM, want success", cmd.Args, err)
		}
	})
}

// ready waits until the process with this admin listener is ready.
func (n *network) ready(t *testing.T, admin string) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("the process with admin listener %s is ready", admin), func() bool {
		res, err := http.Get("http://" + admin + "/readyz")
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
}
