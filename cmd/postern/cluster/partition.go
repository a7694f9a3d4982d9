package cluster

import (
	"context"
	"io"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/supervision"
)

type partitionCmd struct {
	cli.Processes
	Groups []string `arg:"" name:"group" help:"Groups of processes, separated by spaces or by |. Each group is a comma-separated list of names or roles."`
}

// Help is shown by `postern cluster partition --help`.
func (partitionCmd) Help() string {
	return `Drops all traffic between the groups until postern cluster heal. As in a real network, senders get no error. If you
give a single group, it is cut off from all other processes. Otherwise, processes in no group can reach every process.

Examples:
  postern cluster partition n1 n2,n3
  postern cluster partition 'n1 | n2, n3'
  postern cluster partition leader
  postern cluster partition az a`
}

// groups parses the arguments of `cluster partition` into groups of process selectors. Groups are separated
// by "|" or, if there is no "|", by spaces.
func groups(words []string) (out [][]string) {
	text := strings.Join(words, " ")
	if strings.Contains(text, "|") {
		for group := range strings.SplitSeq(text, "|") {
			out = append(out, selectors([]string{group}))
		}
		return out
	}
	// A space separates groups, except next to a comma or inside a selector of several words, such as
	// "edges of n2".
	text = strings.Join(strings.Fields(strings.ReplaceAll(text, ",", " , ")), " ")
	text = strings.ReplaceAll(text, " , ", ",")
	for _, list := range selectorWords(text) {
		out = append(out, strings.Split(list, ","))
	}
	return out
}

func (c *partitionCmd) Run(ctx context.Context, g *cli.Globals) error {
	result, err := c.Supervisor().Partition(ctx, groups(c.Groups)...)
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, result)
		return nil
	}
	var names []string
	for _, group := range result.Groups {
		names = append(names, strings.Join(group, ","))
	}
	cli.Fprintf(g.Stdout, "partitioned: %s\n", strings.Join(names, " | "))
	return nil
}

type healCmd struct{ cli.Processes }

func (healCmd) Help() string {
	return "Other faults stay active. `postern fault clear` clears partitions and all other faults.\n\nExample:\n  postern cluster heal"
}

func (c *healCmd) Run(ctx context.Context, g *cli.Globals) error {
	healed, err := c.Supervisor().Heal(ctx)
	if err != nil {
		return err
	}
	switch {
	case g.Output == "json":
		cli.JSON(g.Stdout, healed)
	case healed.Faults == 0:
		cli.Fprintln(g.Stdout, "there was no partition")
	default:
		cli.Fprintln(g.Stdout, "healed")
	}
	// The partitions have ended, so a failure to list the other faults does not fail the command.
	if g.Output != "json" {
		remaining, _ := c.Supervisor().ListFaults(ctx)
		printRemainingFaults(g.Stderr, remaining)
	}
	return nil
}

func printRemainingFaults(w io.Writer, faults []supervision.Held) {
	if len(faults) == 0 {
		return
	}
	cli.Fprintln(w, "Other faults are still active, and `postern fault clear` clears them:")
	for _, held := range faults {
		cli.Fprintf(w, "  %s\n", held.Fault.String())
	}
}
