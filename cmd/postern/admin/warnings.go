package admin

import (
	"cmp"
	"context"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Warnings is the command `postern warnings`.
type Warnings struct {
	cli.Client
	FailOnGaps bool `help:"Exit with 1 if there are any gaps, too."`
}

// Help is shown by `postern warnings --help`.
func (Warnings) Help() string {
	return `Lists the parts of the configuration that would fail on AWS, such as a function that API Gateway may not invoke.
Postern accepts them unless it runs with --strict. The exit code is 1 if there are any warnings.

It also lists the gaps on which the configuration relies. A gap is something that Postern does not check or simulate even
with --strict, such as the policy of a queue.

Examples:
  postern warnings
  postern warnings -o json`
}

// Run prints the warnings.
func (c *Warnings) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListWarnings, &adminv1.ListWarningsRequest{WithGaps: true})
	if err != nil {
		return err
	}
	printWarnings(g, answer)
	if len(answer.GetWarnings()) > 0 || c.FailOnGaps && len(answer.GetGaps()) > 0 {
		return cli.ExitCouldNot
	}
	return nil
}

type warning struct {
	Kind        string `json:"kind"`
	Account     string `json:"account"`
	Region      string `json:"region"`
	SubjectType string `json:"subject_type"`
	Subject     string `json:"subject"`
	Message     string `json:"message"`
}

func warningList(all []*adminv1.Warning) []warning {
	list := []warning{}
	for _, w := range all {
		list = append(list, warning{w.GetKind(), w.GetAccount(), w.GetRegion(), w.GetSubjectType(), w.GetSubject(), w.GetMessage()})
	}
	return list
}

func (w warning) print(g *cli.Globals) {
	cli.Fprintf(g.Stdout, "%s (account %s, %s)\n  %s\n", w.Kind, w.Account, cmp.Or(w.Region, "global"), w.Message)
}

func printWarnings(g *cli.Globals, answer *adminv1.ListWarningsResponse) {
	list := warningList(answer.GetWarnings())
	gaps := warningList(answer.GetGaps())
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			Strict   bool      `json:"strict"`
			Warnings []warning `json:"warnings"`
			Gaps     []warning `json:"gaps"`
		}{answer.GetStrict(), list, gaps})
		return
	}
	for _, w := range list {
		w.print(g)
		cli.Fprintln(g.Stdout)
	}
	switch {
	case len(list) == 0 && len(gaps) > 0:
		cli.Fprintln(g.Stdout, "Nothing is known to fail on AWS.")
	case len(list) == 0:
		cli.Fprintln(g.Stdout, "No warnings.")
	case !answer.GetStrict():
		cli.Fprintln(g.Stdout, "To make these things fail here as they do on AWS, start Postern with --strict.")
	}
	if len(gaps) > 0 {
		cli.Fprintln(g.Stdout)
		cli.Fprintln(g.Stdout, "The configuration relies on these gaps, which Postern does not check even with --strict:")
	}
	for _, w := range gaps {
		cli.Fprintln(g.Stdout)
		w.print(g)
	}
}
