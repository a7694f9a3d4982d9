package cluster

import (
	"context"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/supervision"
)

// targetFlags name the processes that a command is for.
type targetFlags struct {
	cli.Processes
	Targets []string `arg:"" name:"process" help:"Names or roles: n1, edge2, dns1, leader, follower, followers, majority, minority, nodes, edges, dns, all, edges of n2, az a."`
}

// selectors splits command-line arguments at spaces and commas into process selectors, such as "n1",
// "leader" or "az a".
func selectors(words []string) []string {
	return selectorWords(strings.ReplaceAll(strings.Join(words, " "), ",", " "))
}

// selectorWords splits text at spaces, but not within "edges of n2" and "az a".
func selectorWords(text string) (out []string) {
	words := strings.Fields(text)
	for len(words) > 0 {
		selector := words[0]
		for words = words[1:]; len(words) > 0 && incomplete(selector, words[0]); words = words[1:] {
			selector += " " + words[0]
		}
		out = append(out, selector)
	}
	return out
}

// incomplete reports whether the last selector in a comma-separated list continues in the next word, as
// "az" and "edges of" do.
func incomplete(list, next string) bool {
	last := list[strings.LastIndex(list, ",")+1:]
	return last == "az" || last == "edges of" || last == "edges" && next == "of"
}

// change asks the supervisor to apply an operation to the targets, and prints the result.
func (f *targetFlags) change(ctx context.Context, g *cli.Globals, operation supervision.Operation, done string) error {
	changed, err := f.Supervisor().Apply(ctx, operation, selectors(f.Targets)...)
	if err != nil {
		return err
	}
	sayChanged(g, changed, done)
	return nil
}

func sayChanged(g *cli.Globals, changed supervision.Changed, done string) {
	if g.Output == "json" {
		cli.JSON(g.Stdout, changed)
		return
	}
	cli.Fprintf(g.Stdout, "%s %s\n", done, strings.Join(changed.Members, ", "))
}

type killCmd struct{ targetFlags }

func (killCmd) Help() string {
	return "A killed process stays dead until `postern cluster restart` or `postern fault clear --all`.\n\nExamples:\n  postern cluster kill leader\n  postern cluster kill edges of n2\n  postern cluster kill majority"
}

func (c *killCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, supervision.Kill, "killed")
}

type pauseCmd struct{ targetFlags }

func (pauseCmd) Help() string {
	return "A paused process neither answers nor closes its connections, like one on an overloaded machine.\n\nExample:\n  postern cluster pause leader"
}

func (c *pauseCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, supervision.Pause, "paused")
}

type resumeCmd struct{ targetFlags }

func (resumeCmd) Help() string { return "Example:\n  postern cluster resume all" }

func (c *resumeCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, supervision.Resume, "resumed")
}

type restartCmd struct{ targetFlags }

func (restartCmd) Help() string {
	return "The processes restart at the same time, and the command returns when they are ready. To restart a cluster that is in\nuse, run the command for one process at a time.\n\nExamples:\n  postern cluster restart n2\n  postern cluster restart all"
}

func (c *restartCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, supervision.Restart, "restarted")
}

type removeCmd struct {
	targetFlags
	Force bool `help:"Remove nodes even if the remaining healthy nodes are not a majority, which blocks writes until more nodes return."`
}

func (removeCmd) Help() string {
	return `postern wait no longer waits for a removed process, and its name is never reused.

If the command fails or is interrupted, repeat it with the names of the processes. To keep a process instead, run
postern cluster restart for it. That works until the control plane has committed the removal.

Example:
  postern cluster remove n3`
}

func (c *removeCmd) Run(ctx context.Context, g *cli.Globals) error {
	changed, err := c.Supervisor().RemoveMembers(ctx, supervision.Selection{Targets: selectors(c.Targets), Force: c.Force})
	if err != nil {
		return err
	}
	sayChanged(g, changed, "removed")
	return nil
}
