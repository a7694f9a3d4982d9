// Package doctor contains the command that checks this machine and the selected cluster for common
// problems. It contacts nothing else and changes nothing.
package doctor

import (
	"context"
	"slices"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// Command is the command `postern doctor`.
type Command struct {
	cli.Client
	Data string `help:"Also check this data directory of a node, an edge or a DNS server." placeholder:"DIR"`
}

// Help is shown by `postern doctor --help`.
func (Command) Help() string {
	return `Checks the cluster's nodes, edges, DNS servers, clocks and certificates. On this machine, it checks ports,
the limit on open files, the AWS CLI and the disk, and with --data the owner of the data. Each problem comes with a
suggested fix.

Examples:
  postern doctor
  postern doctor --data /var/lib/postern
  postern doctor -o json | jq '.checks[] | select(.ok | not)'

The exit code is 1 if there is a problem. Notes do not change it.`
}

// finding is the result of a check. Fix suggests a remedy. A finding that is OK but has a Fix is a note.
type finding struct {
	Check string `json:"check"`
	OK    bool   `json:"ok"`
	Found string `json:"found"`
	Fix   string `json:"fix,omitempty"`
}

func good(check, found string) finding         { return finding{check, true, found, ""} }
func problem(check, found, fix string) finding { return finding{check, false, found, fix} }

// Run runs all checks and prints their results.
func (c *Command) Run(ctx context.Context, g *cli.Globals) error {
	all := append(c.cluster(ctx), openFiles(), awsCLI(ctx))
	all = append(all, folder(c.Data)...)
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"checks": all})
	} else {
		for _, f := range all {
			state := "ok     "
			if !f.OK {
				state = "PROBLEM"
			} else if f.Fix != "" {
				state = "note   "
			}
			cli.Fprintf(g.Stdout, "%s  %s: %s\n", state, f.Check, f.Found)
			if f.Fix != "" {
				cli.Fprintf(g.Stdout, "         → %s\n", f.Fix)
			}
		}
	}
	if slices.ContainsFunc(all, func(f finding) bool { return !f.OK }) {
		return cli.ExitCouldNot
	}
	return nil
}
