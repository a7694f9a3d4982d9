package procs_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/clusters"
)

// TestForgetfulNode checks a rule of guarantee 1: a node that has lost its disk cannot return under its ID, because it
// has lost writes that it acknowledged. The node has to be removed and then join again.
func TestForgetfulNode(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 1})
	w := write(t, c, 4)
	w.more(t, 50)
	victim := c.Nodes[2]
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(victim.Dir); err != nil {
		t.Fatal(err)
	}
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-victim.Ended():
	case <-time.After(patience):
		t.Fatal("a node without its data was taken for the one that it was")
	}
	if code := victim.ExitCode(); code != 1 {
		t.Errorf("it ended with exit code %d, want 1", code)
	}
	if len(lines(t, victim.Log, "instance")) == 0 && len(lines(t, victim.Log, "another data directory")) == 0 {
		t.Error("it does not say why it refuses to start")
	}
	w.more(t, 50) // the others are not affected

	anew, err := c.Joining(victim.ID)
	if err != nil {
		t.Fatal(err)
	}
	// The node's old directory is gone, so it starts without data.
	if err := anew.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the status to say why the node cannot join yet", func() error {
		status, err := c.Nodes[0].ClusterStatus(t.Context())
		if refused := fmt.Sprint(status.GetRefused()); !strings.Contains(refused, "peers remove "+victim.ID) {
			return errors.Join(err, fmt.Errorf("the refused processes are %s", refused))
		}
		return nil
	})
	remove(t, c, victim.ID)
	if err := anew.AwaitReady(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "three members that can be reached", func() error {
		status, err := c.Status(t.Context())
		if err != nil {
			return err
		}
		for _, n := range status.GetNodes() {
			if n.GetId() == anew.ID && (n.GetAddress() != anew.GRPC || n.GetRole() == "nonvoter" || !n.GetReachable()) {
				return fmt.Errorf("node = %v, want a reachable voter at %s", n, anew.GRPC)
			}
		}
		if len(status.GetNodes()) != 3 {
			return fmt.Errorf("%d members", len(status.GetNodes()))
		}
		return nil
	})
	w.more(t, 50)

	// The new node is a voter: while another node is dead, a majority requires the new node.
	other := c.Nodes[0]
	if err := other.Kill(); err != nil {
		t.Fatal(err)
	}
	w.after(t, time.Now())
	w.more(t, 20)
	if err := clusters.StartAll(within(t, patience), other); err != nil {
		t.Fatal(err)
	}
	acked, newest := w.end(t)
	checkReplicas(t, c, acked, newest)
}

// TestMembershipThroughFollower checks that any node can add, list and remove members, and returns the same errors as
// the leader.
func TestMembershipThroughFollower(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3})
	leader, err := c.Leader(within(t, patience))
	if err != nil {
		t.Fatal(err)
	}
	follower := c.Nodes[slices.IndexFunc(c.Nodes, func(p *processes.Process) bool { return p != leader })]
	through := *c
	through.Nodes = []*processes.Process{follower}
	command := func(exit int, says string, args ...string) {
		t.Helper()
		r, err := through.Command(within(t, patience), append([]string{"admin"}, args...)...)
		if err != nil || r.Exit != exit || !strings.Contains(r.Stdout+r.Stderr, says) {
			t.Errorf("%v: %+v, %v; want exit code %d and %q", args, r, err, exit, says)
		}
	}
	command(1, "not a member", "peers", "remove", "nosuch")
	command(1, "not a member", "transfer-leader", "--to", "nosuch")
	command(1, "127.0.0.1:1", "peers", "add", "n9", "127.0.0.1:1")
	command(1, "is "+leader.ID, "peers", "add", "n9", leader.GRPC)

	joining, err := c.Joining("n4", follower)
	if err != nil {
		t.Fatal(err)
	}
	if err := clusters.StartAll(within(t, patience), joining); err != nil {
		t.Fatal(err)
	}
	command(0, "n4", "peers", "list")
	command(0, "removed", "peers", "remove", "n4")
	ends(t, joining, "was removed from its cluster")

	// While a node is down, only that node can be removed safely.
	dead := c.Nodes[slices.IndexFunc(c.Nodes, func(p *processes.Process) bool { return p != leader && p != follower })]
	if err := dead.Kill(); err != nil {
		t.Fatal(err)
	}
	command(1, "1 of 2 voting nodes would work, and writes need 2. Not working: "+dead.ID, "peers", "remove", follower.ID)
	command(0, "removed", "peers", "remove", dead.ID)
}

// TestNonvoter checks that --nonvoter outlasts a restart with --join, and that a node votes as soon as it is ready or
// `admin peers add` has returned.
func TestNonvoter(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1})
	first := c.Nodes[0]
	second, err := c.Joining("n2")
	if err != nil {
		t.Fatal(err)
	}
	startSecond := func() {
		t.Helper()
		if err := clusters.StartAll(within(t, patience), second); err != nil {
			t.Fatal(err)
		}
	}
	add := func(exit int, node *processes.Process, flags ...string) {
		t.Helper()
		args := append([]string{"admin", "peers", "add", node.ID, node.GRPC}, flags...)
		if r, err := c.Command(within(t, patience), args...); err != nil || r.Exit != exit {
			t.Fatalf("%v: %+v, %v; want exit code %d", args, r, err, exit)
		}
	}
	checkNonvoters := func(leader *processes.Process, want ...string) {
		t.Helper()
		status, err := leader.ClusterStatus(t.Context())
		var got []string
		for _, n := range status.GetNodes() {
			if n.GetRole() == "nonvoter" {
				got = append(got, n.GetId())
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("the non-voters are %v, %v; want %v", got, err, want)
		}
	}
	startSecond()
	checkNonvoters(first)

	add(0, second, "--nonvoter")
	checkNonvoters(first, second.ID)
	if err := second.Kill(); err != nil {
		t.Fatal(err)
	}
	startSecond()
	// The only voter keeps its vote.
	add(1, first, "--nonvoter")
	checkNonvoters(first, second.ID)

	add(0, second)
	checkNonvoters(first)
	add(0, first, "--nonvoter")
	checkNonvoters(second, first.ID)
}

func remove(t *testing.T, c *clusters.Cluster, id string) {
	t.Helper()
	eventually(t, "admin peers remove "+id, func() error {
		r, err := c.Command(t.Context(), "admin", "peers", "remove", id)
		if err == nil && r.Exit != 0 {
			err = errors.New(r.Stderr)
		}
		return err
	})
}

// TestUnreachableEdgeBlocksTheBarrier checks guarantee 5. An unreachable edge may still be serving, so it blocks the
// barrier, which names it, until it is removed. If the edge returns after its removal, it denies requests.
func TestUnreachableEdgeBlocksTheBarrier(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 2, OwnPorts: true})
	w := settle(t, c)
	lost, kept := c.Edges[1], c.Edges[0]
	if err := lost.Kill(); err != nil {
		t.Fatal(err)
	}
	version, err := w.Touch(t.Context(), c.Nodes[0], "without-it")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "a wait that only the lost edge blocks", func() error {
		began := time.Now()
		r := wait(t, c, "--index", fmt.Sprint(version), "--for", "edges", "--timeout", "1s")
		if took := time.Since(began); r.Exit != 1 || took < time.Second {
			t.Fatalf("after %v, wait says %+v, want exit code 1 after its timeout of 1s", took, r)
		}
		if !strings.Contains(r.Stdout, lost.ID) || strings.Contains(r.Stdout, kept.ID+" ") {
			return fmt.Errorf("wait says %+v, want %s alone by name", r, lost.ID)
		}
		return nil
	})
	if r := wait(t, c, "--index", fmt.Sprint(version), "--for", "dns", "--timeout", "30s"); r.Exit != 0 {
		t.Errorf("an edge blocks the barrier of DNS: %+v", r)
	}

	r, err := c.Command(within(t, patience), "admin", "places", "remove", lost.ID)
	if err != nil || r.Exit != 0 {
		t.Fatalf("places remove: %+v, %v", r, err)
	}
	mustWait(t, c, version)

	// The edge returns with a cache from which it could serve. It must release the endpoint's addresses, which other
	// edges may share, and deny requests on its own listener.
	if err := lost.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a removed edge knows it", func() error {
		err := lost.Ready(t.Context())
		if err != nil && strings.Contains(err.Error(), "removed") {
			return nil
		}
		return fmt.Errorf("its readiness says %v", err)
	})
	for range 5 {
		fresh := w.Client(lost)
		fresh.Timeout = time.Second // a client that is not admitted may get no answer at all
		if version, err := w.Call(t.Context(), fresh); err == nil {
			t.Errorf("after its removal it served by version %d", version)
		}
		fresh.CloseIdleConnections()
	}
	public := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // any certificate is accepted
	resp, err := public.Get("https://" + lost.Public + "/test")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("its public listener answered %s", resp.Status)
	}
	if len(lines(t, lost.Log, "postern admin places remove")) != 1 {
		t.Error("its log does not say why it denies")
	}
	if !lost.Running() {
		t.Errorf("it ended with exit code %d", lost.ExitCode())
	}
	if _, err := w.Call(t.Context(), w.Client(kept)); err != nil {
		t.Errorf("the other edge: %v", err)
	}
	version, err = w.Touch(t.Context(), c.Nodes[0], "after-it")
	if err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, version)

	// Without its data directory, the edge can return under the same ID, as its log says.
	if err := lost.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	if err := clusters.StartAll(within(t, patience), lost); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Call(t.Context(), w.Client(lost)); err != nil {
		t.Errorf("after it returned: %v", err)
	}
}

// TestPausedEdgeBlocksTheBarrier checks that an edge that hangs blocks the barrier, too,
// until it resumes.
func TestPausedEdgeBlocksTheBarrier(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 2, OwnPorts: true})
	w := settle(t, c)
	hung := c.Edges[0]
	if err := hung.Pause(); err != nil {
		t.Fatal(err)
	}
	version, err := w.Touch(t.Context(), c.Nodes[0], "while-it-hangs")
	if err != nil {
		t.Fatal(err)
	}
	if r := wait(t, c, "--index", fmt.Sprint(version), "--timeout", "500ms"); r.Exit != 1 || !strings.Contains(r.Stdout, hung.ID) {
		t.Errorf("wait says %+v, want exit code 1 and %s by name", r, hung.ID)
	}
	if err := hung.Resume(); err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, version)
	if shown, err := w.Call(t.Context(), w.Client(hung)); err != nil || shown < version {
		t.Errorf("after the barrier of %d the edge answers by version %d, %v", version, shown, err)
	}
}

// TestSharedEndpointSurvivesAnEdge checks that edges of one availability zone share the
// addresses of an endpoint, which therefore survives the death of one of them.
func TestSharedEndpointSurvivesAnEdge(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 2})
	w := settle(t, c)
	for _, edge := range c.Edges {
		if err := edge.Kill(); err != nil {
			t.Fatal(err)
		}
		for range 20 {
			fresh := w.Client(c.Edges[0]) // both have the same address
			if _, err := w.Call(t.Context(), fresh); err != nil {
				t.Errorf("with %s dead: %v", edge.ID, err)
			}
			fresh.CloseIdleConnections()
		}
		if err := clusters.StartAll(within(t, patience), edge); err != nil {
			t.Fatal(err)
		}
	}
}

// An edge on another machine, without the CA's key, subscribes with the certificate
// that "postern admin certificate" issued.
func TestEdgeElsewhere(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 1})
	elsewhere := t.TempDir()
	out, err := exec.CommandContext(within(t, patience), binary, "admin", "certificate", "edge", "far", "--data", c.Dir, "--out", elsewhere, "-o", "json").Output()
	if err != nil {
		t.Fatal(err)
	}
	var files struct{ Cert, Key, CA string }
	if err := json.Unmarshal(out, &files); err != nil {
		t.Fatal(err)
	}
	edge := exec.CommandContext(t.Context(), binary, "edge", "--id", "far", "--data", elsewhere, "--servers", c.Nodes[0].GRPC,
		"--cert", files.Cert, "--key", files.Key, "--ca", files.CA, "--edge-port", "0", "--listen-public", "")
	if err := edge.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := edge.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = edge.Wait()
	})
	eventually(t, "the edge is registered", func() error {
		status, err := c.Status(t.Context())
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(status.GetPlaces(), func(p *adminv1.Place) bool { return p.GetId() == "far" && p.GetState() == "ready" }) {
			return fmt.Errorf("places: %v", status.GetPlaces())
		}
		return nil
	})

	out, err = exec.CommandContext(within(t, patience), binary, "admin", "certificate", "edge", "far", "--data", elsewhere, "--out", t.TempDir()).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "pki/ca.key") {
		t.Errorf("issued without the CA's key: %v, %s", err, out)
	}
}
