package admin

import (
	"context"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Warnings is the command `postern warnings`.
type Warnings struct {
	cli.Client
}

// Help is shown by `postern warnings --help`.
func (Warnings) Help() string {
	return `Lists the parts of the configuration that would fail on AWS, such as a function that API Gateway may not invoke.
Postern accepts them unless it runs with --strict. The exit code is 1 if there are any warnings.

Examples:
  postern warnings
  postern warnings -o json`
}

// Run prints the warnings.
func (c *Warnings) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListWarnings, &adminv1.ListWarningsRequest{})
	if err != nil {
		return err
	}
	printWarnings(g, answer)
	if len(answer.GetWarnings()) > 0 {
		return cli.ExitCouldNot
	}
	return nil
}

func printWarnings(g *cli.Globals, answer *adminv1.ListWarningsResponse) {
	type warning struct {
		Kind        string `json:"kind"`
		Account     string `json:"account"`
		Region      string `json:"region"`
		SubjectType string `json:"subject_type"`
		Subject     string `json:"subject"`
		Message     string `json:"message"`
	}
	list := []warning{}
	for _, w := range answer.GetWarnings() {
		list = append(list, warning{w.GetKind(), w.GetAccount(), w.GetRegion(), w.GetSubjectType(), w.GetSubject(), w.GetMessage()})
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			Strict   bool      `json:"strict"`
			Warnings []warning `json:"warnings"`
		}{answer.GetStrict(), list})
		return
	}
	for _, w := range list {
		cli.Fprintf(g.Stdout, "%s (account %s, %s)\n  %s\n\n", w.Kind, w.Account, w.Region, w.Message)
	}
	switch {
	case len(list) == 0:
		cli.Fprintln(g.Stdout, "No warnings.")
	case !answer.GetStrict():
		cli.Fprintln(g.Stdout, "To make these things fail here as they do on AWS, start Postern with --strict.")
	}
}
