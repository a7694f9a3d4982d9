package examples

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// A load balancer survives a change of leader and a restore, and keeps serving without any node, even on edges
// that restart.
func TestBalancerSurvivesOutages(t *testing.T) {
	curl, shell := optional.Tool(t, "curl"), optional.Tool(t, "sh")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	binary := build(t)
	instant := []string{"--dns-profile", "instant"}
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Edges: 2, NodeArgs: instant})
	must(err)
	t.Cleanup(func() { must(c.Close()) })
	must(c.Start(t.Context()))
	keys := setup.Account{AccessKeyID: "123456789012", SecretAccessKey: "any"}
	a := &account{T: t, Account: keys, binary: binary, api: "http://" + c.Nodes[0].API}
	network, front := a.deployBalancer("alb-custom-domain/api.yaml", "alb-custom-domain/balancer.yaml")
	vpc, url := network["VpcId"], front["Url"]
	sources := a.addresses(network["BalancerGroupId"])

	backup := filepath.Join(t.TempDir(), "backup")
	a.postern("admin", "snapshot", "save", backup)
	a.remove("balancer")
	must(clusters.KillAll(c.Nodes...))
	var voters []string
	for _, p := range c.Nodes {
		must(os.RemoveAll(p.Dir))
		voters = append(voters, p.ID+"="+p.GRPC)
	}
	for _, p := range c.Nodes {
		a.postern("admin", "snapshot", "restore", backup, "--data", c.Dir, "--id", p.ID, "--peers", strings.Join(voters, ","))
	}
	must(clusters.StartAll(t.Context(), c.Nodes...))
	leader, err := c.Leader(t.Context())
	must(err)
	if leader == c.Nodes[0] {
		// The client must use a node that survives the leader.
		a.api = "http://" + c.Nodes[1].API
	}
	a.postern("wait", "--latest")

	// The client makes one request for each line of input, because a new client would need the control plane.
	const script = `while read -r _; do "$0" -sS -m 60 "$1" 2>&1 | tr -d '\n'; echo; done`
	client := exec.CommandContext(t.Context(), binary, "vpc", "exec", vpc, "--", shell, "-c", script, curl, url)
	client.Env = a.environment()
	input, err := client.StdinPipe()
	must(err)
	output, err := client.StdoutPipe()
	must(err)
	must(client.Start())
	responses := bufio.NewReader(output)
	call := func(when string) {
		t.Helper()
		t.Log("calling", when)
		_, err := fmt.Fprintln(input)
		must(err)
		response, err := responses.ReadString('\n')
		must(err)
		wantSource(t, strings.TrimSpace(response), sources)
	}

	call("after the restore")
	must(leader.Kill())
	_, err = c.Leader(t.Context())
	must(err)
	call("under a new leader")
	must(clusters.KillAll(c.Nodes...))
	call("without nodes")
	must(clusters.KillAll(c.Edges...))
	must(clusters.StartAll(t.Context(), c.Edges...))
	call("after the edges have restarted without nodes")
	must(input.Close())
	must(client.Wait())
}
