package admin

import (
	"context"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type peersCmd struct {
	List   peersListCmd   `cmd:"" default:"withargs" help:"List the control-plane nodes."`
	Add    peersAddCmd    `cmd:"" help:"Add a node that runs with --join."`
	Remove peersRemoveCmd `cmd:"" help:"Remove a node permanently."`
	Check  peersCheckCmd  `cmd:"" help:"Fail if a voter is not among the given nodes."`
}

type peersListCmd struct{ cli.Client }

func (peersListCmd) Help() string { return "Example:\n  postern admin peers list -o json" }

func (c *peersListCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListPeers, &adminv1.ListPeersRequest{})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"nodes": nodesJSON(answer.GetNodes())})
		return nil
	}
	printNodes(g.Stdout, answer.GetNodes())
	return nil
}

type peersAddCmd struct {
	cli.Client
	ID       string `arg:"" help:"Id of the node, its --id."`
	Address  string `arg:"" help:"Its gRPC address, HOST:PORT."`
	Nonvoter bool   `help:"The node replicates the state and serves clients, but does not vote."`
}

func (peersAddCmd) Help() string {
	return "The command returns when the node has caught up and votes. For a member, it changes whether the node votes.\n\n" +
		"Example:\n  postern admin peers add n4 10.0.0.14:4781"
}

func (c *peersAddCmd) Run(ctx context.Context, g *cli.Globals) error {
	if _, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.AddPeer, &adminv1.AddPeerRequest{
		Id:       c.ID,
		Address:  c.Address,
		Nonvoter: c.Nonvoter,
	}); err != nil {
		return err
	}
	return g.Done("node %s added", c.ID)
}

type peersRemoveCmd struct {
	cli.Client
	ID    string `arg:"" help:"Id of the node."`
	Force bool   `help:"Remove the node even if the remaining healthy nodes are not a majority, which blocks writes until more nodes return, or if the content of objects and functions cannot be copied to other nodes first."`
}

func (peersRemoveCmd) Help() string {
	return "The content of objects and functions is first copied to enough of the other nodes, which can take a while.\n" +
		"Afterwards a node with an empty data directory can join under the same id.\n\nExample:\n  postern admin peers remove n3"
}

func (c *peersRemoveCmd) Run(ctx context.Context, g *cli.Globals) error {
	var err error
	tryOtherNodes(ctx, func() bool {
		_, err = cli.Call(ctx, &c.Client, adminv1.AdminClient.RemovePeer, &adminv1.RemovePeerRequest{Id: c.ID, Force: c.Force})
		return !liveness.IsUnavailable(err)
	})
	if err != nil {
		return err
	}
	return g.Done("node %s removed", c.ID)
}

const (
	maxNodeAttempts = 4
	nodeRetryDelay  = time.Second
)

// tryOtherNodes repeats an attempt, which must open a new connection, a few times until its result is final. Behind a load
// balancer, a connection can lead to a node that has just been removed.
func tryOtherNodes(ctx context.Context, attempt func() (isFinal bool)) {
	for n := 1; ; n++ {
		if attempt() || n == maxNodeAttempts || !sched.Sleep(ctx, nodeRetryDelay) {
			return
		}
	}
}
