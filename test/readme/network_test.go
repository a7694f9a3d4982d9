package readme

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// TestNetworkPage follows docs/guides/network.md and the tasks of maintenance.md. Its machines are network namespaces,
// joined by a bridge in another one, so that no packet leaves them.
func TestNetworkPage(t *testing.T) {
	for _, tool := range []string{"aws", "bash", "curl"} {
		optional.Tool(t, tool)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dir := t.TempDir()
	install(t, filepath.Join(dir, "bin", "postern"))
	n := join(t, ctx, dir, map[string]string{"m1": "10.20.1.10", "m2": "10.20.2.10", "m3": "10.20.3.10", "client": "10.20.9.9"})
	example(t, filepath.Join(n.machines["m1"].dir, "petstore.yaml"))

	answer := n.follow(blocks(t, "../../docs/guides/network.md"))
	if want := `[{"id": 1, "type": "cat"}]`; answer != want {
		t.Errorf("the client got %q, want %q", answer, want)
	}

	client := n.machines["client"]
	n.follow(maintenanceTask(t, "Replace a machine"))
	n.machines["m1"].run("postern wait --latest")
	n.follow(maintenanceTask(t, "Replace the CA"))
	n.prepareClient("keys/client/ca.pem")
	n.follow(maintenanceTask(t, "Shut out a stolen edge"))
	status := n.machines["m1"].run("postern status -o json")
	// The revoked processes may appear under "refused".
	type process struct{ ID string }
	var members struct{ Nodes, Places []process }
	if err := json.Unmarshal([]byte(status), &members); err != nil {
		t.Fatal(err)
	}
	listed := slices.Concat(members.Nodes, members.Places)
	for id, want := range map[string]bool{"n3": true, "edge1": true, "edge2": true, "edge3": false, "dns3-ns1": false} {
		if got := slices.Contains(listed, process{id}); got != want {
			t.Errorf("after the revocation, the status lists %s: %v, want %v:\n%s", id, got, want, status)
		}
	}
	n.machines["m3"].stop()
	n.machines["m1"].stop()
	if got := client.run(`curl -sS --cacert ca.pem "$URL"`); got != answer {
		t.Errorf("without a machine, the client got %q", got)
	}
	// A client can't claim another endpoint or address by what it sends.
	if got := client.run(`curl -sS --cacert ca.pem -H 'X-Forwarded-For: 10.20.1.10' -H 'x-postern-vpce: vpce-0' "$URL"`); got != answer {
		t.Errorf("with forged headers, the client got %q", got)
	}
}

// network is a set of machines that reach each other and nothing else.
type network struct {
	t        *testing.T
	machines map[string]*machine
}

// machine is a network namespace with a folder.
type machine struct {
	t         *testing.T
	ctx       context.Context
	namespace string
	dir       string
	path      string
	running   []*server
}

// server is a command that keeps running.
type server struct {
	cmd    *exec.Cmd
	output string // file
	ended  chan struct{}
}

// join creates machines with these addresses in one network. It needs root on Linux.
func join(t *testing.T, ctx context.Context, dir string, addresses map[string]string) *network {
	t.Helper()
	ip := optional.Tool(t, "ip")
	prefix := fmt.Sprintf("postern%d-", os.Getpid())
	do := func(args ...string) error {
		out, err := exec.Command(ip, args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
		}
		return nil
	}
	add := func(namespace string) error {
		err := do("netns", "add", namespace)
		if err == nil {
			t.Cleanup(func() {
				if err := do("netns", "del", namespace); err != nil {
					t.Error(err)
				}
			})
		}
		return err
	}
	hub := prefix + "hub"
	if err := add(hub); err != nil {
		optional.Missing(t, fmt.Sprintf("network namespaces need Linux and root: %v", err))
	}
	must := func(args ...string) {
		t.Helper()
		if err := do(args...); err != nil {
			t.Fatal(err)
		}
	}
	must("-n", hub, "link", "add", "bridge", "type", "bridge")
	must("-n", hub, "link", "set", "bridge", "up")
	n := &network{t: t, machines: map[string]*machine{}}
	for name, address := range addresses {
		m := &machine{t: t, ctx: ctx, namespace: prefix + name, dir: filepath.Join(dir, name), path: filepath.Join(dir, "bin")}
		if err := errors.Join(add(m.namespace), os.Mkdir(m.dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		must("-n", hub, "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", m.namespace)
		must("-n", hub, "link", "set", name, "master", "bridge", "up")
		must("-n", m.namespace, "address", "add", address+"/16", "dev", "eth0")
		must("-n", m.namespace, "link", "set", "eth0", "up")
		must("-n", m.namespace, "link", "set", "lo", "up")
		t.Cleanup(m.stop)
		n.machines[name] = m
	}
	return n
}

// resolve writes the resolv.conf that programs of a machine see.
func (n *network) resolve(name, text string) {
	n.t.Helper()
	m := n.machines[name]
	folder := filepath.Join("/etc/netns", m.namespace) // ip-netns(8) mounts its files over those in /etc
	if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, "resolv.conf"), []byte(text), 0o644)); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() {
		_ = os.RemoveAll(folder)
		_ = os.Remove("/etc/netns") // if it is empty
	})
}

// prepareClient copies the CA's certificate and the variable URL from the first machine to the client.
func (n *network) prepareClient(caFile string) {
	n.t.Helper()
	first := n.machines["m1"]
	n.machines["client"].run(fmt.Sprintf("cp %q ca.pem\nURL=%s", filepath.Join(first.dir, caFile), first.run(`echo "$URL"`)))
}

var savedKey = regexp.MustCompile(`is in (\S+root-credentials)\.`)

// accessKey waits until a node has saved the root user's access key, and returns the command that selects that key.
func (n *network) accessKey() (line string) {
	n.t.Helper()
	poll.Until(n.t, "a node saves the access key", func() bool {
		for _, m := range n.machines {
			for _, s := range m.running {
				if file := savedKey.FindStringSubmatch(s.text()); file != nil {
					// curl takes the key from the variables.
					line = "export AWS_SHARED_CREDENTIALS_FILE=" + file[1] +
						` $(awk -F ' *= *' '/^aws_/ { print toupper($1) "=" $2 }' ` + file[1] + ")"
					return true
				}
			}
		}
		return false
	})
	return line
}

func (s *server) text() string {
	data, err := os.ReadFile(s.output)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// command returns a command that runs a script on the machine.
func (m *machine) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(m.ctx, "ip", "netns", "exec", m.namespace, "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = m.dir
	cmd.Env = []string{
		"PATH=" + m.path + string(os.PathListSeparator) + os.Getenv("PATH"), "HOME=" + m.dir,
		"AWS_PAGER=", "AWS_EC2_METADATA_DISABLED=true",
	}
	return cmd
}

// run runs a script and returns its output. Its variables are kept for the next one.
func (m *machine) run(script string) string {
	m.t.Helper()
	cmd := m.command("[ ! -f environment ] || . ./environment\nset -a\n" + script + "\nexport -p > environment")
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		m.t.Fatalf("run a script in namespace %s: %v\n%s\n%s\n%s",
			m.namespace, err, script, stdout.String(), stderr.String())
	}
	return stdout.String()
}

// remember sets variables for the next scripts.
func (m *machine) remember(line string) {
	m.t.Helper()
	m.run(line)
}

// serve starts each command of a script, and waits until it has begun to log.
func (m *machine) serve(script string) {
	m.t.Helper()
	for command := range strings.Lines(strings.ReplaceAll(script, "\\\n", "")) {
		s := &server{output: filepath.Join(m.dir, fmt.Sprintf("%d.log", len(m.running))), ended: make(chan struct{})}
		out, err := os.Create(s.output)
		if err != nil {
			m.t.Fatal(err)
		}
		s.cmd = m.command("exec " + command)
		s.cmd.Stdout, s.cmd.Stderr = out, out
		if err := errors.Join(s.cmd.Start(), out.Close()); err != nil {
			m.t.Fatal(err)
		}
		go func() {
			_ = s.cmd.Wait()
			close(s.ended)
		}()
		m.running = append(m.running, s)
		poll.Until(m.t, command+" starts", func() bool {
			select {
			case <-s.ended:
				m.t.Fatalf("%s ended:\n%s", command, s.text())
			default:
			}
			return strings.Contains(s.text(), `"msg":"starting"`)
		})
	}
}

// stop stops the machine's servers, and shows their logs if the test failed.
func (m *machine) stop() {
	for _, s := range slices.Backward(m.running) {
		_ = s.cmd.Process.Kill()
		<-s.ended
		if m.t.Failed() {
			text := s.text()
			m.t.Logf("%s\n%s", s.cmd.Args[len(s.cmd.Args)-1], text[max(0, len(text)-4<<10):])
		}
	}
	m.running = nil
}
