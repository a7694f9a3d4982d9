package procs_test

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// The edge has never heard of the first program in a subnet, and must serve that program all the same.
func TestFirstProgramBesideACutOffEdge(t *testing.T) {
	curl := optional.Tool(t, "curl")
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1")
	l := newAPILab(t, c.addresses)
	c.postern(t, "wait", "--latest")
	c.fault(t, "links", "edge1", "nodes", "cut")
	result, err := clusters.Run(within(t, patience), binary,
		"vpc", "exec", "--api", "http://"+c.addresses.API, l.vpc, "--", curl, "-sSf", l.api)
	if err != nil || result.Exit != 0 || result.Stdout != strings.Repeat("x", largeBody) {
		t.Errorf("got the exit code %d, %d bytes and %q, %v; want the API's response", result.Exit, len(result.Stdout), result.Stderr, err)
	}
}
