package procs_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/callers"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// supervised is a cluster started by `postern cluster up`. It is represented as a cluster with one node, whose address
// is the one that all clients use.
type supervised struct {
	*clusters.Cluster
	dir       string
	addresses setup.Addresses
}

// up runs `postern cluster up` in a directory. The cluster stops when the test ends.
func up(t *testing.T, dir string, args ...string) supervised {
	t.Helper()
	c := supervised{dir: dir}
	t.Cleanup(func() {
		if _, err := os.Stat(dir); err != nil {
			return // The start failed, or the test removed the directory.
		}
		_, state, err := processes.Load(dir)
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), patience) // The test's context is already canceled.
			defer cancel()
			if _, _, err := processes.Down(ctx, dir); err != nil {
				t.Error(err)
			}
		}
		if t.Failed() && state != nil {
			for _, m := range append(state.Members, processes.Member{Name: "supervisor"}) {
				showLog(t, filepath.Join(dir, "logs", m.Name+".log"))
			}
		}
	})
	text := c.run(t, "up", append([]string{"--ports", "auto", "--dns-profile", "instant", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(text), &c.addresses); err != nil {
		t.Fatalf("up printed %q: %v", text, err)
	}
	c.Cluster = &clusters.Cluster{Nodes: []*processes.Process{{ID: "front", API: c.addresses.API}}, Dir: c.addresses.Data}
	return c
}

// try runs a command of `postern cluster`.
func (c supervised) try(t *testing.T, command string, args ...string) clusters.Result {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, append([]string{"cluster", command, "--dir", c.dir}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// run is like try, for a command that must succeed.
func (c supervised) run(t *testing.T, command string, args ...string) (stdout string) {
	t.Helper()
	r := c.try(t, command, args...)
	if r.Exit != 0 {
		t.Fatalf("cluster %s %s: exit code %d\n%s%s", command, strings.Join(args, " "), r.Exit, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func (c supervised) status(t *testing.T) processes.Status {
	t.Helper()
	var s processes.Status
	if err := json.Unmarshal([]byte(c.run(t, "status", "-o", "json")), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// members returns the members for which a condition holds, by name.
func (c supervised) members(t *testing.T, is func(processes.MemberStatus) bool) (names []string) {
	t.Helper()
	for _, m := range c.status(t).Members {
		if is(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

func isReady(m processes.MemberStatus) bool { return m.Ready }

// tenant creates an API, and waits until all places know it.
func (c supervised) tenant(t *testing.T) *tenant.Tenant {
	t.Helper()
	w, err := tenant.New(within(t, patience), c.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	c.wait(t, w.Version)
	return w
}

// wait waits until all places show a version.
func (c supervised) wait(t *testing.T, version uint64) {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, "wait", "--index", strconv.FormatUint(version, 10), "--timeout", "50s", "--api", "http://"+c.addresses.API)
	if err != nil || r.Exit != 0 {
		t.Fatalf("wait for version %d: %v, %+v", version, err, r)
	}
}

// edges returns a process that stands for whichever edge accepts a connection to an endpoint.
func (c supervised) edges() *processes.Process { return &processes.Process{Port: c.addresses.EdgePort} }

func (c supervised) pids(t *testing.T) (pids []int) {
	t.Helper()
	for _, m := range c.status(t).Members {
		if m.PID != 0 {
			pids = append(pids, m.PID)
		}
	}
	return pids
}

// TestClusterLife takes a cluster through its life cycle using only the cluster commands.
func TestClusterLife(t *testing.T) {
	c := up(t, filepath.Join(t.TempDir(), "cluster"), "--nodes", "3", "--edges", "2")
	w := c.tenant(t)
	calls := watch(t, "edges", func(ctx context.Context) (uint64, error) {
		client := w.Client(c.edges())
		defer client.CloseIdleConnections()
		_, err := w.Call(ctx, client) // Each edge has its own version.
		return 0, err
	})

	leader := c.status(t).Leader
	if out := c.run(t, "kill", "leader"); out != "killed "+leader+"\n" {
		t.Errorf("kill leader printed %q while %s led", out, leader)
	}
	if ended := c.members(t, func(m processes.MemberStatus) bool { return m.State == processes.Ended }); !slices.Equal(ended, []string{leader}) {
		t.Errorf("%v ended, want %s", ended, leader)
	}
	// The address that clients use now leads to another node.
	eventually(t, "a write without the former leader", func() error {
		_, err := w.Touch(t.Context(), c.Nodes[0], "others")
		return err
	})
	if next := c.status(t).Leader; next == leader || next == "" {
		t.Errorf("%q leads after %s was killed", next, leader)
	}
	c.run(t, "restart", leader)

	if out := c.run(t, "add", "node", "2"); out != "added n4, n5\n" {
		t.Errorf("add node 2 printed %q", out)
	}
	c.run(t, "add", "edge")
	c.run(t, "add", "dns")
	for _, refused := range [][]string{{"remove", "edges"}, {"up", "--listen-api", "127.0.0.1:1"}} {
		if r := c.try(t, refused[0], refused[1:]...); r.Exit != 2 || !strings.Contains(r.Stderr, "postern cluster down") {
			t.Errorf("%v: exit code %d, %q", refused, r.Exit, r.Stderr)
		}
	}
	c.run(t, "remove", "n1", "edge1", "dns1")
	if ready, want := c.members(t, isReady), []string{"n2", "n3", "n4", "n5", "edge2", "edge3", "dns2"}; !slices.Equal(ready, want) {
		t.Errorf("after adding and removing, %v are ready, want %v", ready, want)
	}
	version, err := w.Touch(t.Context(), c.Nodes[0], "fewer")
	if err != nil {
		t.Fatal(err)
	}
	c.wait(t, version) // The wait does not include removed members.

	c.run(t, "pause", "minority")
	if paused := c.members(t, func(m processes.MemberStatus) bool { return m.State == processes.Paused }); len(paused) != 1 {
		t.Errorf("%v are paused, the minority of 4 nodes is one", paused)
	}
	if version, err = w.Touch(t.Context(), c.Nodes[0], "majority"); err != nil {
		t.Fatal(err)
	}
	c.run(t, "resume", "all")
	c.wait(t, version)
	calls.more(t, 20)
	calls.end(t)

	pids := c.pids(t)
	c.run(t, "down")
	if left := alive(pids); len(left) > 0 {
		t.Errorf("processes %v run after down", left)
	}
	if r := c.try(t, "status"); r.Exit != 1 || !strings.Contains(r.Stderr, "cluster up --dir") {
		t.Errorf("status after down: exit code %d, %q", r.Exit, r.Stderr)
	}
}

// TestClusterAfterCrash kills the supervisor and all of its processes. Nothing keeps running on its own, and `up`
// resumes with the same data and addresses.
func TestClusterAfterCrash(t *testing.T) {
	c := up(t, t.TempDir(), "--edges", "1")
	w := c.tenant(t)
	calls := callers.Start(t, []string{c.addresses.API}, 4)
	calls.More(t, 50)
	pids := c.pids(t)
	_, state, err := processes.Load(c.dir)
	if err != nil {
		t.Fatal(err)
	}
	supervisor, err := os.FindProcess(state.PID)
	if err != nil {
		t.Fatal(err)
	}
	if err := supervisor.Kill(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of all processes", func() error {
		if left := alive(pids); len(left) > 0 {
			return errors.New("processes are left: " + strconv.Itoa(len(left)))
		}
		return nil
	})
	calls.Stop()

	r, err := clusters.Run(within(t, patience), binary, "cluster", "up", "--dir", c.dir, "-o", "json")
	if err != nil || r.Exit != 0 {
		t.Fatalf("up after a crash: %v, %+v", err, r)
	}
	var again setup.Addresses
	if err := json.Unmarshal([]byte(r.Stdout), &again); err != nil || again.API != c.addresses.API || again.EdgePort != c.addresses.EdgePort {
		t.Errorf("up printed %s, %v after a crash, before it %+v", r.Stdout, err, c.addresses)
	}
	if text := c.run(t, "up", "--accounts", "1", "-o", "json"); json.Unmarshal([]byte(text), &again) != nil || len(again.Accounts) != 1 {
		t.Errorf("up of a cluster that runs made no account: %s", text)
	}
	c.run(t, "kill", "dns1")
	for _, says := range []string{"The cluster runs again. Started: dns1\n", "The cluster runs already.\n"} {
		if text := c.run(t, "up"); !strings.Contains(text, says) {
			t.Errorf("up says %s, want %q", text, says)
		}
	}
	calls.CheckKept(t, c.addresses.API)
	if _, err := w.Call(t.Context(), w.Client(c.edges())); err != nil {
		t.Errorf("call after the crash: %v", err)
	}

	// A node without its log can be replaced only while the others run.
	c.run(t, "down")
	if err := os.RemoveAll(filepath.Join(c.addresses.Data, "nodes", "n2", "raft.db")); err != nil {
		t.Fatal(err)
	}
	if r := c.try(t, "up"); r.Exit != 0 || !strings.Contains(r.Stderr, "postern cluster remove n2") {
		t.Errorf("up without the log of n2: %+v", r)
	}
	c.run(t, "remove", "n2")
	c.run(t, "add", "node")
	if ready, want := c.members(t, isReady), []string{"n1", "n3", "n4", "edge1", "dns1"}; !slices.Equal(ready, want) {
		t.Errorf("%v are ready, want %v", ready, want)
	}
	calls.CheckKept(t, c.addresses.API)
}

// TestClusterUpgrade replaces the binary of all processes while they are in use. No request to the edges or to the API
// may fail, and no acknowledged write may be lost.
func TestClusterUpgrade(t *testing.T) {
	c := up(t, t.TempDir())
	w := c.tenant(t)
	next := filepath.Join(t.TempDir(), "postern-next")
	if err := os.Link(binary, next); err != nil {
		t.Fatal(err)
	}
	kept := w.Client(c.edges())
	watchers := []*watcher{
		watch(t, "edges over new connections", func(ctx context.Context) (uint64, error) {
			client := w.Client(c.edges())
			defer client.CloseIdleConnections()
			_, err := w.Call(ctx, client)
			return 0, err
		}),
		watch(t, "edges over one connection", func(ctx context.Context) (uint64, error) {
			_, err := w.Call(ctx, kept)
			return 0, err
		}),
	}
	calls := callers.Start(t, []string{c.addresses.API}, 6)
	calls.More(t, 50)
	before := c.status(t)
	out := c.run(t, "upgrade", "--binary", next)
	calls.More(t, 50)
	calls.Stop()
	calls.CheckUnbroken(t)
	end(t, watchers)
	t.Log(out)

	after := c.status(t)
	for i, m := range after.Members {
		if m.Binary != next || m.PID == before.Members[i].PID || !m.Ready {
			t.Errorf("%s runs %s as process %d (before: %d), ready: %v", m.Name, m.Binary, m.PID, before.Members[i].PID, m.Ready)
		}
	}
	if last := strings.Fields(out[strings.LastIndex(strings.TrimSuffix(out[:strings.LastIndex(out, "upgraded")], "\n"), "\n")+1:])[0]; last != before.Leader {
		t.Errorf("%s was the last, while %s led", last, before.Leader)
	}
	calls.CheckKept(t, c.addresses.API)

	// A binary that can't run a role changes nothing.
	if r := c.try(t, "upgrade", "--binary", "/bin/false"); r.Exit != 1 || !strings.Contains(r.Stderr, "former binary") {
		t.Errorf("upgrade to a binary that fails: exit code %d, %q", r.Exit, r.Stderr)
	}
	if ready := c.members(t, func(m processes.MemberStatus) bool { return m.Ready && m.Binary == next }); len(ready) != len(after.Members) {
		t.Errorf("after an upgrade that failed, only %v are as before", ready)
	}
}

// TestClusterNotStarted checks that an impossible start reports the reason, and that a start is aborted when no command
// is waiting for it any more. Neither case leaves anything behind.
func TestClusterNotStarted(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	parent := t.TempDir()
	c := supervised{dir: filepath.Join(parent, "cluster")}
	nothingLeft := func() error {
		if entries, err := os.ReadDir(parent); err != nil || len(entries) > 0 {
			return fmt.Errorf("left in the directory: %v, %v", entries, err)
		}
		return nil
	}
	for _, failing := range []struct {
		args []string
		exit int
		says string
	}{
		{[]string{"--ports", "auto", "--listen-api", taken.Addr().String()}, 1, "--listen-api sets another address"},
		{[]string{"--ports", "auto", "--listen-proxy", "nonsense"}, 2, "--listen-proxy"},
		{[]string{"--nodes", "2"}, 2, "--nodes 2: must be 1, 3 or 5"},
		{[]string{"--ports", "auto", "--ready-file", filepath.Join(parent, "none", "ready.json")}, 1, "ready file"},
	} {
		if r := c.try(t, "up", failing.args...); r.Exit != failing.exit || !strings.Contains(r.Stderr, failing.says) {
			t.Errorf("up %v: exit code %d, %q, want %d and %q", failing.args, r.Exit, r.Stderr, failing.exit, failing.says)
		}
		if err := nothingLeft(); err != nil {
			t.Errorf("up %v: %v", failing.args, err)
		}
	}

	killed := exec.Command(binary, "cluster", "up", "--dir", c.dir, "--ports", "auto")
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the first process", func() error {
		_, err := os.Stat(filepath.Join(c.dir, "logs", "n1.log"))
		return err
	})
	if err := killed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = killed.Wait() // The process was killed.
	eventually(t, "the end of a cluster that nobody waits for", nothingLeft)

	other := filepath.Join(parent, "letter.txt")
	if err := os.WriteFile(other, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	named := filepath.Join(parent, "data", "letter.txt") // The directory is named like a cluster's data directory.
	if err := errors.Join(os.Mkdir(filepath.Dir(named), 0o700), os.WriteFile(named, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	c.dir = parent
	for _, name := range []string{other, named} {
		if r := c.try(t, "up"); r.Exit != 1 || !strings.Contains(r.Stderr, "has other files") {
			t.Errorf("up in a directory with other files: exit code %d, %q", r.Exit, r.Stderr)
		}
		if err := os.Remove(name); err != nil {
			t.Error(err)
		}
	}
}

// TestClusterUpUnread checks that a cluster keeps running if the output of up is not read, as in `postern cluster up |
// head -1`.
func TestClusterUpUnread(t *testing.T) {
	c := supervised{dir: t.TempDir()}
	unread, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = unread.Close()
	defer out.Close()
	cmd := exec.CommandContext(within(t, patience), binary, "cluster", "up", "--dir", c.dir, "--ports", "auto", "--nodes", "1", "--edges", "1")
	cmd.Stdout = out
	_ = cmd.Run() // The closed pipe may terminate the command.
	if ready := c.members(t, isReady); len(ready) != 3 {
		t.Errorf("ready: %v, want a node, an edge and a DNS server", ready)
	}

	// The cluster must stop without its directory, because no command could find it any more.
	_, state, err := processes.Load(c.dir)
	if err != nil {
		t.Fatal(err)
	}
	pids := append(c.pids(t), state.PID) // The supervisor exits last.
	if err := os.Remove(filepath.Join(c.dir, "cluster.json")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of a cluster without its state file", func() error {
		if left := alive(pids); len(left) > 0 {
			return fmt.Errorf("processes %v run", left)
		}
		return nil
	})
}

// TestClusterFaults cuts the leader off, and breaks a certificate and a process. The edges keep serving throughout, and
// afterward every place catches up.
func TestClusterFaults(t *testing.T) {
	c := up(t, t.TempDir())
	w := c.tenant(t)
	calls := watch(t, "edges", func(ctx context.Context) (uint64, error) {
		client := w.Client(c.edges())
		defer client.CloseIdleConnections()
		_, err := w.Call(ctx, client)
		return 0, err
	})
	leader := c.status(t).Leader
	c.run(t, "partition", "leader")
	eventually(t, "another leader", func() error {
		if next := c.status(t).Leader; next == leader || next == "" {
			return errors.New("leader: " + next)
		}
		return nil
	})
	c.run(t, "partition", leader) // Repeat the same partition.
	if out := c.faults(t, "list"); strings.Count(out, "links ") != 1 {
		t.Errorf("faults after the same partition twice:\n%s", out)
	}
	eventually(t, "a write without the former leader", func() error {
		_, err := w.Touch(t.Context(), c.Nodes[0], "parted")
		return err
	})
	if out := c.run(t, "heal"); out != "healed\n" {
		t.Errorf("heal printed %q", out)
	}

	// An edge whose certificate has expired receives no updates and keeps serving its current version.
	c.fault(t, "certificate", "edge1", "expired")
	c.run(t, "restart", "edge1") // Killing the edge would break its requests.
	c.fault(t, "process", "n2", "kill")
	var version uint64
	eventually(t, "a write", func() (err error) { // the connection may have led to n2
		version, err = w.Touch(t.Context(), c.Nodes[0], "broken")
		return err
	})
	if edge := c.member(t, "edge1"); !edge.Ready || edge.Version >= version {
		t.Errorf("an edge with an expired certificate is ready: %v, at version %d of %d", edge.Ready, edge.Version, version)
	}
	if state := c.member(t, "n2").State; state != processes.Ended {
		t.Errorf("a node with the fault kill is %s", state)
	}
	r, err := clusters.Run(within(t, patience), binary, "fault", "clear", "--dir", c.dir)
	if err != nil || r.Exit != 0 {
		t.Fatalf("fault clear: %v, %+v", err, r)
	}
	c.wait(t, version)
	eventually(t, "all members", func() error {
		if ready := c.members(t, isReady); len(ready) != 6 {
			return errors.New("ready: " + strings.Join(ready, " "))
		}
		return nil
	})
	calls.more(t, 20)
	calls.end(t)
}

// fault adds a fault that lasts until the test clears it.
func (c supervised) fault(t *testing.T, words ...string) {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, append([]string{"fault", "add", "--dir", c.dir, "--for", "10m"}, words...)...)
	if err != nil || r.Exit != 0 {
		t.Fatalf("fault add %v: %v, %+v", words, err, r)
	}
}

func (c supervised) member(t *testing.T, name string) processes.MemberStatus {
	t.Helper()
	for _, m := range c.status(t).Members {
		if m.Name == name {
			return m
		}
	}
	t.Fatalf("there is no %s", name)
	return processes.MemberStatus{}
}

// TestClusterFromBackup starts a cluster from the backup of another one. Its nodes, edges
// and DNS servers have the names of the old ones, but not their data.
func TestClusterFromBackup(t *testing.T) {
	old := up(t, filepath.Join(t.TempDir(), "old"), "--edges", "2")
	w := old.tenant(t)
	dir, restored := old.moveByBackup(t)
	c := up(t, dir, "--edges", "1")
	c.wait(t, restored)
	if status := c.status(t); status.Version < restored || len(c.members(t, isReady)) != 5 {
		t.Errorf("%+v, want version %d or later", status, restored)
	}
	client := w.Client(c.edges())
	defer client.CloseIdleConnections()
	if version, err := w.Call(t.Context(), client); err != nil || version < restored {
		t.Errorf("the edge answers by version %d, %v", version, err)
	}
	// All nodes are members, so the cluster works without the first node.
	c.run(t, "kill", "n1")
	eventually(t, "a write without the restored node", func() error {
		_, err := w.Touch(within(t, patience), c.Nodes[0], "after")
		return err
	})
}

// moveByBackup stops the cluster, and restores its backup in a new directory.
func (c supervised) moveByBackup(t *testing.T) (dir string, version uint64) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	var saved savedJSON
	snapshot(t, &saved, "save", file, "--api", "http://"+c.addresses.API)
	c.run(t, "down")

	dir = filepath.Join(t.TempDir(), "new")
	data := filepath.Join(dir, "data")
	for _, key := range []string{"ca.pem", "pki/ca.key", "pki/sealing.key"} {
		text, err := os.ReadFile(filepath.Join(c.Dir, key))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(data, key)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(data, key), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var restored struct{ Version uint64 }
	snapshot(t, &restored, "restore", file, "--data", data)
	return dir, restored.Version
}
