package examples

import (
	"bufio"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// A load balancer survives a change of leader and a restore, and keeps serving without any node, even on edges
// that restart.
func TestBalancerSurvivesOutages(t *testing.T) {
	curl, shell := optional.Tool(t, "curl"), optional.Tool(t, "sh")
	c := startProcesses(t)
	must := c.must
	a := c.account("123456789012")
	network, front := a.deployBalancer("alb-custom-domain/api.yaml", "alb-custom-domain/balancer.yaml")
	vpc, url := network["VpcId"], front["Url"]
	sources := a.addresses(network["BalancerGroupId"])

	backup := c.backUp()
	a.remove("balancer")
	leader := c.restore(backup)

	// The client makes one request for each line of input, because a new client would need the control plane.
	const script = `while read -r _; do "$0" -sS -m 60 "$1" 2>&1 | tr -d '\n'; echo; done`
	client := exec.CommandContext(t.Context(), c.binary, "vpc", "exec", vpc, "--", shell, "-c", script, curl, url)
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
