package examples

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
)

// TestGRPCClient runs examples/grpc-client against a node that accepts only signatures of whole messages.
func TestGRPCClient(t *testing.T) {
	binary := build(t)
	t.Parallel()
	client := filepath.Join(t.TempDir(), "grpc-client.exe")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", client, "../../examples/grpc-client").CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	c, err := clusters.New(clusters.Config{
		Binary: binary, Dir: t.TempDir(), Nodes: 1, Auth: "sigv4",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	node := c.Nodes[0]
	if err := clusters.StartAll(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	root := &account{T: t, binary: binary, api: "http://" + node.API}
	root.AccessKeyID, root.SecretAccessKey = c.RootKey(t)
	run := func(env ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), client, "-address", node.API, "-name", "orders")
		cmd.Env = append(root.environment(), env...)
		out, err := cmd.CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}

	id, err := run()
	if err != nil || id == "" {
		t.Fatalf("the example printed %q: %v", id, err)
	}
	if listed := root.postern("api", "list"); !strings.Contains(listed, id) {
		t.Errorf("the API %s is not listed:\n%s", id, listed)
	}
	if out, err := run("AWS_SECRET_ACCESS_KEY=wrong"); err == nil || !strings.Contains(out, "Unauthenticated") {
		t.Errorf("with a wrong secret, the example printed %q: %v", out, err)
	}
	// Commands also sign streams.
	root.postern("admin", "snapshot", "save", filepath.Join(t.TempDir(), "backup"))
}
