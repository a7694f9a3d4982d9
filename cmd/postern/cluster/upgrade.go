package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
)

type upgradeCmd struct {
	cli.Processes
	Binary string `required:"" help:"The postern binary to upgrade to. It is used until the cluster stops; the next postern cluster up uses its own binary." placeholder:"FILE" type:"path"`
}

func (upgradeCmd) Help() string {
	return `Restarts the edges, the DNS servers and the nodes, with the leader last. Each process is ready and has caught up
before the next one stops, so requests and writes continue. If a process cannot run with the new binary, it is
restarted with the previous binary, and the upgrade stops.

Example:
  postern cluster upgrade --binary ./postern-next`
}

func (c *upgradeCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, err := processes.Find(c.Dir)
	if err != nil {
		return c.NotFound(err)
	}
	return cli.Misused(client.Follow(ctx, "POST", "/upgrade", processes.Upgrade{Binary: c.Binary}, func(d *json.Decoder) error {
		for {
			var p processes.Progress
			if err := d.Decode(&p); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return fmt.Errorf("the supervisor stopped reporting the upgrade's progress: %w", err)
			}
			if p.Error != "" {
				return errors.New(p.Error)
			}
			switch {
			case g.Output == "json":
				cli.JSON(g.Stdout, p)
			case p.Member == "":
				cli.Fprintf(g.Stdout, "upgraded (%d ms)\n", p.TookMS)
			case p.State == "ready":
				cli.Fprintf(g.Stdout, "%s is ready\n", p.Member)
			}
		}
	}))
}
