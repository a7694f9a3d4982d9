package examples

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/optional"
)

// The client is in the degraded zone, and most of its requests cross further resources there. Each request must hit the
// fault exactly once.
func TestRequestMeetsDegradedZoneOnce(t *testing.T) {
	curl := optional.Tool(t, "curl")
	const (
		fault    = "zone us-west-2a slow 1ms"
		requests = 30
	)
	for _, row := range []struct{ example, api, balancer, client string }{
		{"alb-custom-domain", "api.yaml", "balancer.yaml", "Vpc"},
		{"public-to-private", "private.yaml", "public.yaml", "default"},
	} {
		t.Run(row.example, func(t *testing.T) {
			a := startSupervised(t)
			_, front := a.deployBalancer(row.example+"/"+row.api, row.example+"/"+row.balancer)
			// Without -k, curl would parse all CA certificates for each connection.
			get := func(args ...string) string {
				return a.postern(append([]string{"vpc", "exec", row.client, "--", curl, "-fsSk", "--fail-early"}, args...)...)
			}
			faults := func(args ...string) string {
				out, err := exec.CommandContext(t.Context(), curl, append(args, "-fsS", a.api+"/_postern/faults")...).CombinedOutput()
				if err != nil {
					t.Fatalf("changing the faults failed: %v\n%s", err, out)
				}
				return string(out)
			}
			get(front["Url"])
			faults("-H", "Content-Type: application/json", "-d", fmt.Sprintf(`{"fault": %q}`, fault))
			a.postern("wait", "--latest")
			get("--http1.1", "-H", "Connection: close", fmt.Sprintf("%s?n=[1-%d]", front["Url"], requests))
			wantParts(t, a.postern("vpc", "why", row.client, front["Url"]), fault, "allow the request")
			if cleared := faults("-X", "DELETE"); !regexp.MustCompile(fmt.Sprintf(`"hits": ?%d\b`, requests)).MatchString(cleared) {
				t.Errorf("the cleared faults are %s, want %d hits", cleared, requests)
			}
		})
	}
}

// startSupervised starts a cluster with a supervisor, which counts the hits of faults.
func startSupervised(t *testing.T) *account {
	t.Helper()
	const id = "123456789012"
	a := &account{T: t, Account: setup.Account{ID: id, AccessKeyID: id, SecretAccessKey: "any"}, binary: build(t)}
	dir := filepath.Join(t.TempDir(), "cluster")
	run := func(args ...string) {
		if out, err := exec.Command(a.binary, append(args, "--dir", dir)...).CombinedOutput(); err != nil {
			t.Fatalf("postern %v: %v\n%s", args, err, out)
		}
	}
	run("cluster", "up", "--ports", "auto", "--nodes", "1", "--edges", "2", "--dns-profile", "instant")
	t.Cleanup(func() { run("cluster", "down") })
	_, state, err := processes.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	a.api = "http://" + state.Addresses.API
	return a
}
