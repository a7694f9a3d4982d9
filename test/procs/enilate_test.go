package procs_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

// TestENILate checks that clients of an endpoint get no answer until the fault's
// lag has passed, although the names of the endpoint exist and its state is
// "available".
func TestENILate(t *testing.T) {
	optional.Tool(t, "curl")
	c := start(t, clusters.Config{Nodes: 1, Edges: 2})
	ctx := within(t, patience)
	did := func(args ...string) {
		t.Helper()
		if r, err := c.Command(ctx, args...); err != nil || r.Exit != 0 {
			t.Fatalf("postern %v = %+v, %v; want exit 0", args, r, err)
		}
	}
	did("dns", "clock", "--speed", "0")
	did("fault", "add", "endpoints all late 1h", "--for", "24h")
	api, err := tenant.New(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	did("fault", "clear") // endpoints created under the fault stay late
	did("wait", "--latest", "--for", "dns", "--timeout", "30s")
	r, err := c.Command(ctx, "wait", "--latest", "--timeout", "1s")
	if err != nil || r.Exit != 1 || !strings.Contains(r.Stdout, "interfaces, and the DNS clock is frozen") {
		t.Errorf("wait while the interfaces are late: got %+v, %v, want exit code 1 and the reason", r, err)
	}
	vpc := defaultVPC(t, ctx, c.Nodes[0])
	curl := func(ctx context.Context, patience string) (code string, exit int, errs string) {
		run := exec.CommandContext(ctx, binary, "vpc", "exec", "--client-cache", "none", vpc, "--",
			"curl", "-sS", "--max-time", patience, "-o", os.DevNull, "-w", "%{http_code}", "https://"+api.Name+"/test/")
		run.Env = append(os.Environ(), "POSTERN_API=http://"+c.Nodes[0].API)
		var out, stderr bytes.Buffer
		run.Stdout, run.Stderr = &out, &stderr
		_ = run.Run() // the exit code is checked
		return out.String(), run.ProcessState.ExitCode(), stderr.String()
	}
	const timedOut = 28 // curl's exit code
	if code, exit, errs := curl(ctx, "2"); exit != timedOut || code != "000" {
		t.Errorf("while the interfaces are late: exit %d, %q, %q", exit, code, errs)
	}
	did("dns", "advance", "59m")
	if code, exit, errs := curl(ctx, "2"); exit != timedOut || code != "000" {
		t.Errorf("a minute too early: exit %d, %q, %q", exit, code, errs)
	}
	did("dns", "advance", "1m")
	did("wait", "--latest", "--timeout", "30s")
	if code, exit, errs := curl(ctx, "20"); exit != 0 || code != "200" {
		t.Errorf("after the wait: got exit %d, %q, %q, want 200", exit, code, errs)
	}
}
