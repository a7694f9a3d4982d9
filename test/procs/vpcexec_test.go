package procs_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

// TestVPCExec runs curl as a client inside and outside the VPC, through the proxy and with intercepted connections,
// using the same AWS URL in all four cases. The command finds the cluster's ports and prints why a connection failed.
func TestVPCExec(t *testing.T) {
	optional.Tool(t, "curl")
	c := start(t, clusters.Config{Nodes: 1, Edges: 2})
	ctx := within(t, patience)
	api, err := tenant.New(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	vpc := defaultVPC(t, ctx, c.Nodes[0])
	if r, err := c.Command(ctx, "wait", "--latest", "--timeout", "30s"); err != nil || r.Exit != 0 {
		t.Fatalf("wait: %v %+v", err, r)
	}
	curl := func(where string, flags ...string) (stdout, stderr string, exit int) {
		args := append([]string{"vpc", "exec"}, flags...)
		args = append(args, where, "--", "curl", "-sS", "--max-time", "20", "-o", os.DevNull, "-w", "%{http_code}", "https://"+api.Name+"/test/")
		run := exec.CommandContext(ctx, binary, args...)
		run.Env = append(os.Environ(), "POSTERN_API=http://"+c.Nodes[0].API)
		var out, errs bytes.Buffer
		run.Stdout, run.Stderr = &out, &errs
		_ = run.Run() // the exit code is checked
		return out.String(), errs.String(), run.ProcessState.ExitCode()
	}
	for name, flags := range map[string][]string{"proxy": {"--proxy"}, "intercepted": {"--intercept"}} {
		t.Run(name, func(t *testing.T) {
			if name == "intercepted" && runtime.GOOS != "linux" {
				optional.Missing(t, "connections can be intercepted only on Linux")
			}
			if out, errs, exit := curl(vpc, flags...); exit != 0 || out != "200" {
				t.Errorf("in the VPC: exit %d, %q, %q", exit, out, errs)
			}
			out, errs, exit := curl("internet", flags...)
			if exit == 0 || out != "000" {
				t.Errorf("on the internet: exit %d, %q, %q, want no answer", exit, out, errs)
			}
			if want := "postern: resolve " + api.Name + " by " + c.DNS.DNS + ": no such host\n"; strings.Count(errs, want) != 1 {
				t.Errorf("on the internet: %q, want %q", errs, want)
			}
			if out, errs, exit := curl(vpc, append(flags, "--edge-port", "1")...); exit == 0 || strings.Count(errs, "postern: connect to ") != 1 || !strings.Contains(errs, "connection refused") {
				t.Errorf("with a wrong port: exit %d, %q, %q", exit, out, errs)
			}
		})
	}
}

// TestVPCExecOtherDNSServer kills the DNS server that a client has just queried. The client's next request must use the
// other DNS server.
func TestVPCExecOtherDNSServer(t *testing.T) {
	optional.Tool(t, "sh")
	optional.Tool(t, "curl")
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1", "--dns", "2")
	w := c.tenant(t)
	vpc := defaultVPC(t, within(t, patience), c.Nodes[0])
	const script = `call() { curl -sS --max-time 20 -o /dev/null -w '%{http_code} ' "$URL"; }
call && "$POSTERN" cluster kill --dir "$DIR" dns1 >/dev/null && call`
	run := exec.CommandContext(within(t, patience), binary, "vpc", "exec", "--proxy", vpc, "--", "sh", "-c", script)
	run.Env = append(os.Environ(), "POSTERN_API=http://"+c.addresses.API, "POSTERN="+binary, "DIR="+c.dir, "URL=https://"+w.Name+"/test/")
	var errs bytes.Buffer
	run.Stderr = &errs
	if out, err := run.Output(); err != nil || string(out) != "200 200 " {
		t.Errorf("%v, %q, %q, want two answers", err, out, errs.String())
	}
}

// TestVPCExecEnd checks what remains when the program exits: its exit code, and the processes that it started, which
// can still connect.
func TestVPCExecEnd(t *testing.T) {
	if runtime.GOOS != "linux" {
		optional.Missing(t, "connections can be intercepted only on Linux")
	}
	optional.Tool(t, "curl")
	c := start(t, clusters.Config{Nodes: 1, Edges: 1})
	program := func(where, script string) (stderr string, exit int) {
		run := exec.CommandContext(within(t, patience), binary, "vpc", "exec", where, "--", "sh", "-c", script)
		run.Env = append(os.Environ(), "POSTERN_API=http://"+c.Nodes[0].API, "POSTERN="+binary)
		var errs bytes.Buffer
		run.Stderr = &errs
		_ = run.Run() // the exit code is checked
		return errs.String(), run.ProcessState.ExitCode()
	}
	for _, test := range []struct {
		script, stderr string
		exit           int
	}{
		{"exit 0", "", 0},
		{"exit 7", "", 7},
		{"kill -TERM $$", "", 143},
		{"exec \"$POSTERN\" vpc exec --proxy onprem -- no-such-program", "not found", 127},
		{"exec \"$POSTERN\" vpc exec --proxy onprem -- ./no-such-program", "no such file", 127},
		{"exec \"$POSTERN\" vpc exec --proxy onprem -- /etc/passwd", "permission denied", 126},
		{"\"$POSTERN\" vpc exec onprem -- sh -c 'exit 3'", "under another vpc exec", 3},
	} {
		if errs, exit := program("internet", test.script); exit != test.exit || !strings.Contains(errs, test.stderr) || test.stderr == "" && errs != "" {
			t.Errorf("%s: exit %d, %q, want %d, %q", test.script, exit, errs, test.exit, test.stderr)
		}
	}

	called := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { called <- r.URL.Path }))
	defer server.Close()
	gate := filepath.Join(t.TempDir(), "gate")
	if out, err := exec.Command("mkfifo", gate).CombinedOutput(); err != nil {
		t.Fatalf("mkfifo: %v %s", err, out)
	}
	if errs, exit := program("internet", "(read x <"+gate+"; curl -s "+server.URL+"/left) </dev/null >/dev/null 2>&1 &"); exit != 0 || errs != "" {
		t.Errorf("exit %d, %q", exit, errs)
	}
	if err := os.WriteFile(gate, []byte("go\n"), 0); err != nil {
		t.Fatal(err)
	}
	select {
	case path := <-called:
		if path != "/left" {
			t.Errorf("call of %s", path)
		}
	case <-within(t, patience).Done():
		t.Error("a process that the program has left can't connect")
	}
}

func defaultVPC(t *testing.T, ctx context.Context, node *processes.Process) string {
	t.Helper()
	conn, err := node.Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	vpcs, err := ec2v1.NewEC2Client(conn).DescribeVpcs(ctx, &ec2v1.DescribeVpcsRequest{})
	if err != nil || len(vpcs.GetVpcs()) != 1 {
		t.Fatalf("VPCs %v, %v, want the default one", vpcs, err)
	}
	return vpcs.GetVpcs()[0].GetVpcId()
}
