package admin

import (
	"bytes"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/inprocess"
)

// onData runs commands against the cluster in a data directory.
func onData(t *testing.T, data string) func(args ...string) (stdout, stderr string, code cli.ExitCode) {
	t.Helper()
	const free = "127.0.0.1:0"
	cluster, _ := inprocess.Run(t, local.Config{
		Nodes: 1, Edges: 1, Data: data, API: free, GRPC: free, Admin: free, DNS: free, Proxy: free, DefaultProfile: "fast",
	})
	return func(args ...string) (string, string, cli.ExitCode) {
		var stdout, stderr bytes.Buffer
		code := cli.Run(t.Context(), &struct {
			Status Status
			Admin  Commands
		}{}, append(args, "--api", "http://"+cluster.Addresses().API), &stdout, &stderr)
		return stdout.String(), stderr.String(), code
	}
}
