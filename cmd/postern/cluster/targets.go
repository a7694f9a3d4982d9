package cluster

import (
	"context"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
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
func (f *targetFlags) change(ctx context.Context, g *cli.Globals, path, done string) error {
	return f.ask(ctx, g, path, done, processes.Selection{})
}

func (f *targetFlags) ask(ctx context.Context, g *cli.Globals, path, done string, selection processes.Selection) error {
	selection.Targets = selectors(f.Targets)
	var changed processes.Changed
	if err := f.Call(ctx, "POST", path, selection, &changed); err != nil {
		return err
	}
	sayChanged(g, changed, done)
	return nil
}

func sayChanged(g *cli.Globals, changed processes.Changed, done string) {
	if g.Output == "json" {
		cli.JSON(g.Stdout, changed)
		return
	}
	cli.Fprintf(g.Stdout, "%s %s\n", done, strings.Join(changed.Members, ", "))
}

type killCmd struct{ targetFlags }

func (killCmd) Help() string {
	return "A killed process stays dead until `postern cluster restart`.\n\nExamples:\n  postern cluster kill leader\n  postern cluster kill edges of n2\n  postern cluster kill majority"
}

func (c *killCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, "/kill", "killed")
}

type pauseCmd struct{ targetFlags }

func (pauseCmd) Help() string {
	return "A paused process neither answers nor closes its connections, like one on an overloaded machine.\n\nExample:\n  postern cluster pause leader"
}

func (c *pauseCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, "/pause", "paused")
}

type resumeCmd struct{ targetFlags }

func (resumeCmd) Help() string { return "Example:\n  postern cluster resume all" }

func (c *resumeCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, "/resume", "resumed")
}

type restartCmd struct{ targetFlags }

func (restartCmd) Help() string {
	return "The processes restart at the same time, and the command returns when they are ready. To restart a cluster that is in\nuse, run the command for one process at a time.\n\nExamples:\n  postern cluster restart n2\n  postern cluster restart all"
}

func (c *restartCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.change(ctx, g, "/restart", "restarted")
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
	return c.ask(ctx, g, "/remove", "removed", processes.Selection{Force: c.Force})
}
