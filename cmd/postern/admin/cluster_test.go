package admin

import (
	"bytes"
	"context"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
)

// onData runs commands against the cluster in a data directory.
func onData(t *testing.T, data string) func(args ...string) (stdout, stderr string, code cli.ExitCode) {
	t.Helper()
	const free = "127.0.0.1:0"
	cluster, err := local.New(local.Config{
		Nodes: 1, Edges: 1, Data: data, API: free, GRPC: free, Admin: free, DNS: free, Proxy: free, DefaultProfile: "fast",
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	select {
	case <-cluster.Ready():
	case err := <-ended:
		ended <- nil
		t.Fatalf("the cluster ended: %v", err)
	}
	return func(args ...string) (string, string, cli.ExitCode) {
		var stdout, stderr bytes.Buffer
		code := cli.Run(ctx, &struct {
			Status Status
			Admin  Commands
		}{}, append(args, "--api", "http://"+cluster.Addresses().API), &stdout, &stderr)
		return stdout.String(), stderr.String(), code
	}
}
