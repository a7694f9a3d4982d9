package examples

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/clusters"
)

// cluster consists of three nodes and two edges, each in its own process.
type cluster struct {
	*clusters.Cluster
	t      *testing.T
	binary string
	// accounts lists the accounts that have been handed out, so that they can be moved to another node.
	accounts []*account
}

// startProcesses starts a cluster without authentication, which runs until the test ends.
func startProcesses(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, binary: build(t)}
	var err error
	c.Cluster, err = clusters.New(clusters.Config{
		Binary:   c.binary,
		Dir:      t.TempDir(),
		Nodes:    3,
		Edges:    2,
		NodeArgs: []string{"--dns-profile", "instant"},
	})
	c.must(err)
	t.Cleanup(func() { c.must(c.Close()) })
	c.must(c.Start(t.Context()))
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// account returns the root user of the account with an ID.
func (c *cluster) account(id string) *account {
	keys := setup.Account{ID: id, AccessKeyID: id, SecretAccessKey: "any"}
	a := &account{T: c.t, Account: keys, binary: c.binary, api: "http://" + c.Nodes[0].API}
	c.accounts = append(c.accounts, a)
	return a
}

// backUp saves a backup, and returns its path.
func (c *cluster) backUp() string {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "backup")
	c.accounts[0].postern("admin", "snapshot", "save", file)
	return file
}

// restore replaces the data of all nodes with a backup, and returns the new leader. Afterwards the accounts use a node
// other than the leader, so that a test can kill the leader.
func (c *cluster) restore(backup string) *processes.Process {
	c.t.Helper()
	c.must(clusters.KillAll(c.Nodes...))
	var voters []string
	for _, node := range c.Nodes {
		c.must(os.RemoveAll(node.Dir))
		voters = append(voters, node.ID+"="+node.GRPC)
	}
	peers := strings.Join(voters, ",")
	for _, node := range c.Nodes {
		c.accounts[0].postern("admin", "snapshot", "restore", backup, "--data", c.Dir, "--id", node.ID, "--peers", peers)
	}
	c.must(clusters.StartAll(c.t.Context(), c.Nodes...))
	leader, err := c.Leader(c.t.Context())
	c.must(err)
	if leader == c.Nodes[0] {
		for _, a := range c.accounts {
			a.api = "http://" + c.Nodes[1].API
		}
	}
	c.accounts[0].postern("admin", "places", "confirm")
	c.accounts[0].postern("wait", "--latest")
	return leader
}
