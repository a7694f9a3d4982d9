package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type peersCheckCmd struct {
	cli.Client
	Planned []string `arg:"" name:"id" help:"Ids of the nodes that will run."`
	Current []string `env:"POSTERN_CURRENT_NODES" help:"Ids of the nodes that run now. If all of them will keep running, the check also passes when the cluster cannot be asked." placeholder:"ID"`
}

func (peersCheckCmd) Help() string {
	return `A voter that no longer runs still counts toward the majority, so the next restart of a node can stop all writes. Run
this check before you reduce the number of nodes. The Helm chart runs it before each upgrade and rollback.

Example:
  postern admin peers check n1 n2 n3`
}

func (c *peersCheckCmd) Run(ctx context.Context, g *cli.Globals) error {
	response, err := c.listPeers(ctx)
	if err != nil && c.stopsNoNode() {
		// The planned change may be the repair of this cluster.
		cli.Fprintf(g.Stderr, "warning: the voters are unknown: %v\n", err)
		return g.Done("all current nodes will keep running")
	}
	if err != nil {
		return fmt.Errorf("the change may stop a voter, and the voters are unknown: %w", err)
	}
	if lost := c.lostMembers(response.GetNodes()); len(lost) > 0 {
		return fmt.Errorf("the change would leave members of the cluster without a running node: %s. "+
			"First remove each of them with `postern admin peers remove ID`", strings.Join(lost, ", "))
	}
	return g.Done("every voter will keep running")
}

// listPeers asks for the members of the cluster.
func (c *peersCheckCmd) listPeers(ctx context.Context) (response *adminv1.ListPeersResponse, err error) {
	tryOtherNodes(ctx, func() bool {
		response, err = cli.Call(ctx, &c.Client, adminv1.AdminClient.ListPeers, &adminv1.ListPeersRequest{})
		return err == nil || c.stopsNoNode()
	})
	return response, err
}

func (c *peersCheckCmd) stopsNoNode() bool {
	stops := func(id string) bool { return !slices.Contains(c.Planned, id) }
	return len(c.Current) > 0 && !slices.ContainsFunc(c.Current, stops)
}

// lostMembers returns the voters that will not run. It includes the nonvoters among the current nodes, because a node
// that is joining may be about to get its vote.
func (c *peersCheckCmd) lostMembers(members []*adminv1.Node) (ids []string) {
	for _, m := range members {
		mayVote := m.GetRole() != "nonvoter" || slices.Contains(c.Current, m.GetId())
		if mayVote && !slices.Contains(c.Planned, m.GetId()) {
			ids = append(ids, m.GetId())
		}
	}
	return ids
}
