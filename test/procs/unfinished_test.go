package procs_test

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

// interrupt starts a command of `postern cluster`, and kills the command once the member has reached a state.
func (c supervised) interrupt(t *testing.T, member string, reached func(processes.Member) bool, command string, args ...string) {
	t.Helper()
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	run := exec.CommandContext(ctx, binary, append([]string{"cluster", command, "--dir", c.dir}, args...)...)
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "cluster "+command+" has reached "+member, func() bool {
		_, state, err := processes.Load(c.dir)
		return err == nil && slices.ContainsFunc(state.Members, func(m processes.Member) bool { return m.Name == member && reached(m) })
	})
	kill()
	if run.Wait() == nil {
		t.Fatalf("cluster %s succeeded before it was interrupted", command)
	}
}

// postern runs a command that takes --api against the cluster.
func (c supervised) postern(t *testing.T, args ...string) clusters.Result {
	t.Helper()
	r, err := clusters.Run(within(t, patience), binary, append(args, "--api", "http://"+c.addresses.API)...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// clearFaults ends all faults. It retries, because a process that is just stopping cannot confirm.
func (c supervised) clearFaults(t *testing.T) {
	t.Helper()
	eventually(t, "fault clear", func() error {
		r, err := clusters.Run(within(t, patience), binary, "fault", "clear", "--dir", c.dir)
		if err == nil && r.Exit != 0 {
			err = errors.New(r.Stderr)
		}
		return err
	})
}

// wantSettled fails the test unless exactly the given members exist, all are ready, and no change is unfinished.
func (c supervised) wantSettled(t *testing.T, want ...string) {
	t.Helper()
	all := c.members(t, func(processes.MemberStatus) bool { return true })
	settled := c.members(t, func(m processes.MemberStatus) bool { return m.Ready && m.Unfinished == "" })
	if !slices.Equal(all, want) || !slices.Equal(settled, want) {
		t.Fatalf("the members are %v, of which %v are settled; want %v", all, settled, want)
	}
	if r := c.postern(t, "wait", "--latest", "--timeout", "50s"); r.Exit != 0 {
		t.Fatalf("wait: %+v", r)
	}
}

// An interrupted addition or removal can be finished or undone, also after the cluster has restarted. The
// test also checks that added edges get the cluster's --max-staleness.
func TestClusterUnfinishedChanges(t *testing.T) {
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1", "--max-staleness", "1h")
	started := func(m processes.Member) bool { return m.PID != 0 }
	removing := func(m processes.Member) bool { return m.Unfinished == processes.Removing }
	// With a slow disk, every write takes long enough to interrupt the command that needs it.
	slowDown := func() { c.fault(t, "disk", "n1", "slow", "400ms") }

	slowDown()
	c.interrupt(t, "n2", started, "add", "node", "2")
	if text := c.run(t, "status"); !strings.Contains(text, "The command to add n2 has not finished") {
		t.Errorf("status does not mention the unfinished addition:\n%s", text)
	}
	c.interrupt(t, "edge2", started, "add", "edge")
	c.run(t, "down")
	c.run(t, "up")
	if out := c.run(t, "add", "node", "2"); out != "added n2, n3\n" {
		t.Errorf("the repeated addition printed %q", out)
	}
	c.run(t, "remove", "edge2")
	c.run(t, "add", "edge", "2")
	c.wantSettled(t, "n1", "n2", "n3", "edge1", "edge3", "edge4", "dns1")
	for _, name := range []string{"edge1", "edge4"} {
		if bound := c.member(t, name).MaxStaleness; bound != time.Hour {
			t.Errorf("%s has the staleness bound %v, want 1h", name, bound)
		}
	}
	if r := c.try(t, "up", "--max-staleness", "0"); r.Exit != 2 || !strings.Contains(r.Stderr, "--max-staleness 1h") {
		t.Errorf("another bound for the running cluster: %+v", r)
	}

	c.fault(t, "disk", "nodes", "slow", "400ms")
	c.interrupt(t, "edge4", removing, "remove", "edge3", "edge4")
	c.clearFaults(t)
	// The interrupted command may have got as far as removing edge4 too.
	if r := c.try(t, "remove", "edge3", "edge4"); r.Stdout != "removed edge4\n" && !strings.Contains(r.Stderr, "removed already") {
		t.Errorf("the repeated removal: %+v", r)
	}

	// A removal that the leader refuses is not left unfinished.
	c.run(t, "kill", "n2")
	if r := c.try(t, "remove", "n3"); r.Exit == 0 || !strings.Contains(r.Stderr, "--force") {
		t.Errorf("a removal that would cost the majority: %+v", r)
	}
	c.run(t, "restart", "n2")
	c.wantSettled(t, "n1", "n2", "n3", "edge1", "dns1")
}
