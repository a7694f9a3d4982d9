package chaos

import (
	"context"
	"net/http"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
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
	var stopped processes.Experiment
	if err := c.Call(
		ctx, http.MethodPost, "/experiment/stop", processes.Experiment{StoppedBy: "postern chaos stop"}, &stopped,
	); err != nil {
		return err
	}
	return g.Done("%s stops", stopped.Title)
}
