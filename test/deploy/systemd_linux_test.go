package deploy

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

const (
	unitFiles = "../../deploy/systemd"
	installed = "/usr/local/bin/postern" // one of the places where systemd finds the binary
)

var roles = []string{"server", "edge", "dns"}

func unitFile(role string) string { return filepath.Join(unitFiles, "postern-"+role+".service") }

func TestUnitsAreValid(t *testing.T) {
	analyze := optional.Tool(t, "systemd-analyze")
	dir := t.TempDir()
	files := []string{"verify", "--man=no"}
	for _, role := range roles {
		text, err := os.ReadFile(unitFile(role))
		if err != nil {
			t.Fatal(err)
		}
		// The command must exist, so substitute one that exists everywhere.
		start := []byte("ExecStart=postern " + role + " ")
		if !bytes.Contains(text, start) {
			t.Errorf("the unit of %s has no %s", role, start)
		}
		text = bytes.Replace(text, start, []byte("ExecStart=true "), 1)
		file := filepath.Join(dir, filepath.Base(unitFile(role)))
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	if out, err := exec.CommandContext(t.Context(), analyze, files...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze: %v, want no complaint\n%s", err, out)
	}
	// The threshold is on a scale from 0 to 100, where systemd-analyze prints 100 as 10.0.
	files = append([]string{"security", "--offline=yes", "--threshold=30"}, files[2:]...)
	if out, err := exec.CommandContext(t.Context(), analyze, files...).CombinedOutput(); err != nil {
		t.Errorf("systemd-analyze: %v\n%s", err, out)
	}
}

// unit returns the settings of a unit file.
func unit(t *testing.T, role string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(unitFile(role))
	if err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(key, "#") {
			settings[key] = value
		}
	}
	return settings
}

// The three roles run on one machine as their units specify, with the configuration next to the units: as an
// unprivileged user, in one state directory, on ports 443 and 53.
func TestUnitsTogether(t *testing.T) {
	n, inside := alone(t)
	if !inside {
		return
	}
	const bindService = 10 // CAP_NET_BIND_SERVICE
	uids := map[string]uint32{}
	for _, role := range roles {
		u := unit(t, role)
		if u["DynamicUser"] != "yes" || u["User"] == "" || u["StateDirectory"] == "" {
			t.Fatalf("unit of %s: %v; want a dynamic user with a name, and a state directory", role, u)
		}
		// systemd allocates a user for each name, and makes the unit's user the owner of the state directory.
		if uids[u["User"]] == 0 {
			uids[u["User"]] = 61184 + uint32(len(uids))
		}
		uid := uids[u["User"]]
		state := filepath.Join(n.image.root, "var/lib", u["StateDirectory"])
		for _, dir := range []string{state, filepath.Join(n.image.root, "etc/postern"), filepath.Join(n.image.root, filepath.Dir(installed))} {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chown(state, int(uid), int(uid)); err != nil {
			t.Fatal(err)
		}
		settings, err := os.ReadFile(filepath.Join(unitFiles, role+".yaml"))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(n.image.root, "etc/postern", role+".yaml"), settings, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Link(filepath.Join(n.image.root, "postern"), filepath.Join(n.image.root, installed)); err != nil && !os.IsExist(err) {
			t.Fatal(err)
		}
		as := &syscall.SysProcAttr{Chroot: n.image.root, Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		if u["AmbientCapabilities"] == "CAP_NET_BIND_SERVICE" {
			as.AmbientCaps = []uintptr{bindService}
		}
		n.launch(t, &exec.Cmd{Path: installed, Args: strings.Fields(u["ExecStart"]), Dir: u["WorkingDirectory"], Env: []string{}, Stdout: t.Output(), Stderr: t.Output(), SysProcAttr: as})
	}
	for _, admin := range []string{"127.0.0.1:4782", "127.0.0.1:4783", "127.0.0.1:4784"} {
		n.ready(t, admin)
	}
	for _, address := range []string{"127.0.0.1:443", "127.0.0.1:53"} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			continue
		}
		conn.Close()
	}
}
