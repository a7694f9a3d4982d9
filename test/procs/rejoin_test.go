package procs_test

import (
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

// TestSameFlagsOnEmptyVolume starts every node with the same --peers and --join each time, as an orchestrator does.
func TestSameFlagsOnEmptyVolume(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, NodeArgs: []string{"--deny-detail", "classic"}})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var addresses []string
	for _, p := range c.Nodes {
		addresses = append(addresses, p.GRPC)
	}
	join := []string{"--join", strings.Join(addresses, ",")}
	startEmpty := func(nodes ...*processes.Process) {
		t.Helper()
		for _, p := range nodes {
			must(os.RemoveAll(p.Dir))
			must(p.Start(join...))
		}
	}
	awaitCluster := func(denyDetail string) {
		t.Helper()
		poll.Until(t, "the cluster has three members", func() bool {
			status, err := c.Status(within(t, patience))
			return err == nil && len(status.GetNodes()) == 3
		})
		for _, p := range c.Nodes {
			must(p.AwaitReady(within(t, patience)))
		}
		expects(t, c, 0, `"deny_detail":"`+denyDetail, "admin", "settings", "-o", "json")
	}

	t.Log("A new cluster applies the settings in its flags.")
	must(clusters.KillAll(c.All()...))
	startEmpty(c.Nodes...)
	awaitCluster("classic")
	expects(t, c, 0, "detailed", "admin", "settings", "--deny-detail", "detailed")

	t.Log("Each node replaces itself, and leaves the settings alone.")
	for _, p := range c.Nodes {
		must(p.Kill())
		startEmpty(p)
		awaitCluster("detailed")
	}

	t.Log("A node returns after an operator has removed it.")
	must(c.Nodes[2].Kill())
	remove(t, c, c.Nodes[2].ID)
	startEmpty(c.Nodes[2])
	awaitCluster("detailed")

	t.Log("Two empty nodes neither found a second cluster nor vote for the third node.")
	must(clusters.KillAll(c.Nodes...))
	awaitLog := func(text string, cause func()) {
		t.Helper()
		before := len(lines(t, c.Nodes[1].Log, text))
		cause()
		poll.Until(t, "n2 logs "+text, func() bool { return len(lines(t, c.Nodes[1].Log, text)) > before })
	}
	awaitLog(c.Nodes[0].GRPC+" does not respond", func() { startEmpty(c.Nodes[1:]...) })
	awaitLog("restore a backup", func() { must(c.Nodes[0].Start(join...)) })
}
