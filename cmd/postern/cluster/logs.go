package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/supervision"
)

type logsCmd struct {
	cli.Processes
	Targets []string `arg:"" optional:"" name:"process" help:"Names or roles of the processes, or supervisor; all by default."`
	Follow  bool     `short:"f" help:"Keep printing new lines until Ctrl-C."`
	Last    int      `short:"n" default:"200" help:"Number of recent lines to print first." placeholder:"N"`
	All     bool     `help:"Print the logs from their first line."`
}

// Help is shown by `postern cluster logs --help`.
func (logsCmd) Help() string {
	return "Examples:\n  postern cluster logs\n  postern cluster logs -f leader\n  postern cluster logs --all n2 edge1\n  postern cluster logs -o json | jq -r 'select(.level == \"ERROR\").message'"
}

func (c *logsCmd) Run(ctx context.Context, g *cli.Globals) error {
	dir, state, err := processes.Load(c.Dir)
	if err != nil {
		return c.NotFound(err)
	}
	names, err := c.names(ctx, state)
	if err != nil {
		return err
	}
	if c.All {
		c.Last = -1
	}
	return processes.Logs(ctx, dir, names, c.Last, c.Follow, func(l processes.LogLine) {
		if g.Output == "json" {
			cli.JSON(g.Stdout, l)
			return
		}
		var rest strings.Builder
		for _, a := range l.Attributes {
			if a[0] == "node" && a[1] == l.Process {
				continue
			}
			rest.WriteString("  " + a[0] + "=" + a[1])
		}
		level := ""
		if l.Level != "INFO" {
			level = l.Level + " "
		}
		cli.Fprintf(g.Stdout, "%s %s  %s%s\n",
			pad(l.Process, 10), l.Time.Local().Format("15:04:05.000"), level, cli.Lines(l.Message+rest.String()))
	})
}

// names returns the names of the processes whose logs were requested. A process name such as n1 also works
// for a stopped cluster, but only a running cluster can resolve a role such as leader.
func (c *logsCmd) names(ctx context.Context, state *processes.State) ([]string, error) {
	wanted := selectors(c.Targets)
	known := []string{"supervisor"}
	for _, m := range state.Members {
		known = append(known, m.Name)
	}
	if !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(known, name) }) {
		return wanted, nil
	}
	changed, err := c.Supervisor().Apply(ctx, supervision.Resolve, wanted...)
	return changed.Members, err
}

// pad fills a name up to a width.
func pad(name string, width int) string {
	return name + strings.Repeat(" ", max(0, width-len(name)))
}
