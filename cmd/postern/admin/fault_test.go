package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
)

// onCluster runs commands against a cluster of its own.
func onCluster(t *testing.T) func(args ...string) (stdout, stderr string, code cli.ExitCode) {
	t.Helper()
	return onData(t, t.TempDir())
}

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

func TestAdminFault(t *testing.T) {
	postern := onCluster(t)
	did := func(args ...string) string {
		t.Helper()
		stdout, stderr, code := postern(args...)
		if code != cli.ExitDid || stderr != "" {
			t.Fatalf("%v: exit %d, %s", args, code, stderr)
		}
		return stdout
	}
	if got := did("admin", "fault"); got != "no faults\n" {
		t.Errorf("at first: %s", got)
	}
	if got := did("admin", "fault", "set", "dns-lag", "--place", "ns3", "--lag", "5m", "--for", "10m"); got != "fault dns-lag@ns3 is in force\n" {
		t.Errorf("set: %s", got)
	}
	var set struct {
		Fault map[string]any
		Index uint64
	}
	if err := json.Unmarshal([]byte(did("admin", "fault", "set", "dns-lost", "--zone", "Execute-API.us-west-2.amazonaws.com", "-o", "json")), &set); err != nil {
		t.Fatal(err)
	}
	if set.Fault["id"] != "dns-lost:.execute-api.us-west-2.amazonaws.com." || set.Index == 0 || set.Fault["ends"] != nil {
		t.Errorf("set: %v", set)
	}
	text := did("admin", "fault", "list")
	for _, want := range []string{"FAULT ", "dns-lag@ns3 ", " 5m0s ", "dns-lost:.execute-api.us-west-2.amazonaws.com. ", "when cleared"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in the list:\n%s", want, text)
		}
	}
	if regexp.MustCompile(`:\d\d\.\d`).MatchString(text) {
		t.Errorf("the list has parts of seconds:\n%s", text)
	}
	if text := did("status"); !strings.HasSuffix(text, "\nFAULT\ndns ns3 lag 5m\ndns *.execute-api.us-west-2.amazonaws.com lost\n") {
		t.Errorf("the status does not end in the faults:\n%s", text)
	}
	var status struct {
		DNS struct {
			Profile string
			Faults  []faultJSON
		}
	}
	if err := json.Unmarshal([]byte(did("status", "-o", "json")), &status); err != nil {
		t.Fatal(err)
	}
	if f := status.DNS.Faults; len(f) != 2 || f[0].ID != "dns-lag@ns3" || f[0].LagMs != 300_000 || f[0].Ends == "" || status.DNS.Profile != "fast" {
		t.Errorf("status: %+v", status)
	}
	if got := did("admin", "fault", "clear", "dns-lag@ns3"); got != "fault dns-lag@ns3 is cleared\n" {
		t.Errorf("clear: %s", got)
	}
	if _, stderr, code := postern("admin", "fault", "clear", "dns-lag@ns3"); code != cli.ExitCouldNot || !strings.Contains(stderr, "dns-lag@ns3") {
		t.Errorf("clear again: exit %d, %s", code, stderr)
	}
	did("admin", "fault", "clear", "--all")
	if got := did("admin", "fault", "list", "-o", "json"); got != "{\"faults\":[]}\n" && !strings.Contains(got, `"faults": []`) {
		t.Errorf("at last: %s", got)
	}
	if got := did("status"); strings.Contains(got, "FAULT") {
		t.Errorf("status at last:\n%s", got)
	}

	for _, c := range []struct {
		args []string
		code cli.ExitCode
	}{
		{[]string{"set", "dns-idle"}, cli.ExitCouldNot},
		{[]string{"set", "dns-lag"}, cli.ExitCouldNot},
		{[]string{"set", "dns-down", "--place", "ns9"}, cli.ExitCouldNot},
		{[]string{"set", "dns-down", "--name", "a", "--zone", "b"}, cli.ExitUsage},
		{[]string{"set", "dns-down", "--for", "-1s"}, cli.ExitUsage},
		{[]string{"set"}, cli.ExitUsage},
		{[]string{"clear"}, cli.ExitUsage},
		{[]string{"clear", "--all", "dns-down"}, cli.ExitUsage},
	} {
		if _, stderr, code := postern(append([]string{"admin", "fault"}, c.args...)...); code != c.code || stderr == "" {
			t.Errorf("%v: exit %d, want %d, %s", c.args, code, c.code, stderr)
		}
	}
}
