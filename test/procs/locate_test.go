package procs_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
)

func TestAddressAndDirectoryNameOneCluster(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	expect := func(exit int, want, command string, more ...string) {
		t.Helper()
		result, err := clusters.Run(context.WithoutCancel(t.Context()), binary, append(strings.Fields(command), more...)...)
		if err != nil || result.Exit != exit || !strings.Contains(result.Stdout+result.Stderr, want) {
			t.Fatalf("postern %s %v: got %+v and the error %v, want the exit code %d and %q", command, more, result, err, exit, want)
		}
	}
	start := func() (dir, api string) {
		dir = filepath.Join(t.TempDir(), "cluster")
		expect(0, "", "cluster up --nodes 1 --edges 1 --ports auto --dir", dir)
		t.Cleanup(func() { expect(0, "", "cluster down --dir", dir) })
		_, state, err := processes.Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		return dir, "http://" + state.Addresses.API
	}
	dir, api := start()
	otherDir, otherAPI := start()

	t.Setenv("POSTERN_API", api)
	expect(0, "", "fault add dns ns2 down --for 10m")
	expect(0, "", "cluster partition edge1")
	expect(0, "edge1", "fault list")
	expect(0, "edge1", "fault list --dir", dir)
	expect(0, "no faults", "fault list --dir", otherDir)
	expect(1, "no experiment runs", "chaos stop")
	expect(2, "different clusters", "cluster kill n1 --dir", dir, "--api", otherAPI)

	// The address finds the cluster even if no node runs.
	expect(0, "", "cluster pause dns1")
	expect(0, "", "cluster kill n1")
	expect(0, "n1", "status --dir", otherDir)
	expect(0, "resumed dns1\nrestarted n1\n", "fault clear --all")
	expect(0, "no faults", "fault list")

	t.Setenv(processes.DirVariable, otherDir)
	expect(0, "is not the address of the cluster in "+otherDir, "fault list")
	expect(0, dir, "cluster status --api", api)
}
