package cluster

import (
	"context"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
)

type addCmd struct {
	cli.Processes
	Role  string   `arg:"" enum:"node,edge,dns" help:"What to add: node, edge or dns."`
	Count int      `arg:"" default:"1" help:"Number of processes to add."`
	AZs   []string `name:"azs" help:"Availability zones of the new processes. By default the zones are assigned in turn." placeholder:"AZ"`
}

func (addCmd) Help() string {
	return `If the command fails or is interrupted, repeat it: it continues with the processes that it has already created, and adds
only the missing ones. To undo it instead, remove those processes. postern cluster status names them.

Examples:
  postern cluster add node 2
  postern cluster add edge`
}

func (c *addCmd) Run(ctx context.Context, g *cli.Globals) error {
	changed, err := c.Supervisor().AddMembers(ctx, supervision.Addition{Role: fault.Role(c.Role), Count: c.Count, AZs: c.AZs})
	if err != nil {
		return err
	}
	sayChanged(g, changed, "added")
	return nil
}
