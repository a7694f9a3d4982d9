package chaos

import (
	"context"

	"github.com/posternhq/postern/cmd/postern/cli"
)

type stopCmd struct{ cli.Processes }

// Help is shown by `postern chaos stop --help`.
func (stopCmd) Help() string {
	return `The experiment rolls back, clears its faults, and reports its observations. The stop button on the experiment's page in
the console does the same.

Example:
  postern chaos stop`
}

func (c *stopCmd) Run(ctx context.Context, g *cli.Globals) error {
	stopped, err := c.Supervisor().StopExperiment(ctx, "postern chaos stop")
	if err != nil {
		return err
	}
	return g.Done("%s stops", stopped.Title)
}
