package clients

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/posternhq/postern/test/optional"
)

// These constants describe the user that the tests add when they run as root. The user exists only in the tests'
// namespace.
const (
	guest   = "postern-guest"
	guestID = 48613
)

// inside is the environment variable that is set when the tests run in their own namespace.
const inside = "POSTERN_TEST_CLIENTS_INSIDE"

// user runs commands.
type user struct {
	name string
	id   uint32 // set unless this is the user who runs the tests
}

// users returns the users that programs can run as: root and an unprivileged user, or else only the user who runs the
// tests.
func users() []user {
	if os.Geteuid() != 0 {
		return []user{{name: "user"}}
	}
	return []user{{name: "root"}, {name: guest, id: guestID}}
}

// run configures a command to run as the user. The command does not outlive the tests.
func (u user) run(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if u.id != 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: u.id, Gid: u.id}
	}
}

// own makes the user the owner of a file.
func (u user) own(name string) error {
	if u.id == 0 {
		return nil
	}
	return os.Chown(name, int(u.id), int(u.id))
}

// alone reruns the tests in an isolated network namespace if the user is root, so that a program that looks for
// something on the internet cannot contact another machine. Other users run the tests in their current network.
func alone() (code int, done bool) {
	if os.Geteuid() != 0 {
		return 0, false
	}
	if os.Getenv(inside) != "" {
		if err := furnish(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1, true
		}
		return 0, false
	}
	_, err := exec.LookPath("ip")
	if err == nil {
		err = optional.CanUnshare()
	}
	if err != nil && !optional.RequireAll() {
		fmt.Println("test/clients: skipped: the network of root's tests:", err)
		return 0, true
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	err = cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		fmt.Fprintln(os.Stderr, "run the tests in a namespace:", err)
		return 1, true
	}
	return max(cmd.ProcessState.ExitCode(), 0), true
}

// furnish sets up the namespace like a typical machine: it adds an interface with a non-loopback address, and an
// unprivileged user.
func furnish() error {
	for _, line := range []string{
		"link set lo up",
		"link add eth0 type veth peer name nowhere",
		"address add 192.0.2.10/24 dev eth0",
		"link set eth0 up",
		"link set nowhere up",
		"route add unreachable default",
	} {
		if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", line, err, out)
		}
	}
	for name, line := range map[string]string{
		"/etc/passwd": fmt.Sprintf("%s:x:%d:%d::/nonexistent:/bin/sh\n", guest, guestID, guestID),
		"/etc/group":  fmt.Sprintf("%s:x:%d:\n", guest, guestID),
	} {
		known, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		dir, err := os.MkdirTemp("", "postern-users-")
		if err != nil {
			return err
		}
		more := filepath.Join(dir, filepath.Base(name))
		err = errors.Join(
			os.WriteFile(more, append(known, line...), 0o644),
			syscall.Mount(more, name, "", syscall.MS_BIND, ""),
			os.RemoveAll(dir), // The mount keeps the file alive.
		)
		if err != nil {
			return fmt.Errorf("add a user: %w", err)
		}
	}
	return nil
}
