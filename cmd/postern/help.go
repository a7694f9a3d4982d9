package main

import (
	"cmp"
	"runtime"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/buildinfo"
)

type versionCmd struct{}

// Help is shown by `postern version --help`.
func (versionCmd) Help() string {
	return `Prints the version, the commit that the binary was built from, and the format of the data that it writes.
postern --version prints only the version.

Examples:
  postern version
  postern version -o json`
}

func (versionCmd) Run(g *cli.Globals) error {
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{
			"data_format": buildinfo.DataFormat,
			"version":     buildinfo.Version,
			"commit":      buildinfo.Commit(),
			"go":          runtime.Version(),
			"platform":    runtime.GOOS + "/" + runtime.GOARCH,
		})
		return nil
	}
	cli.Fprintln(g.Stdout, buildinfo.Version)
	cli.Fprintf(g.Stdout, "commit %s\n", cmp.Or(buildinfo.Commit(), "unknown"))
	cli.Fprintf(g.Stdout, "data format %d\n", buildinfo.DataFormat)
	return nil
}

// helpCmd shows the help of a command. It is rarely reached, because helpArguments usually rewrites the
// arguments first.
type helpCmd struct {
	Command []string `arg:"" optional:"" help:"Command to explain, such as policy eval."`
}

// Help is shown by `postern help help`.
func (helpCmd) Help() string {
	return "The same as --help after the command.\n\nExamples:\n  postern help\n  postern help policy eval"
}

// Instead returns the arguments that cli.Run runs in place of this command: the named command with --help.
func (c *helpCmd) Instead() []string { return append(slices.Clone(c.Command), "--help") }

// Run is never called, because cli.Run runs the arguments that Instead returns.
func (helpCmd) Run() error { return nil }

// helpArguments turns `help policy eval` into `policy eval --help`.
func helpArguments(args []string) []string {
	if i := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") }); i == 0 && args[0] == "help" {
		words := slices.DeleteFunc(slices.Clone(args[1:]), func(a string) bool { return a == "-h" || a == "--help" })
		return append(words, "--help")
	}
	return args
}
