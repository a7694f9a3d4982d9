// Package policy contains the commands that check, evaluate, compare and benchmark policies. They need a
// cluster only for the requests that its edges have recorded.
package policy

import (
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
)

// Commands are the commands `postern policy …`.
type Commands struct {
	Check    checkCmd    `cmd:"" help:"Check policies for errors and likely mistakes."`
	Eval     evalCmd     `cmd:"" help:"Evaluate a policy for one or more requests."`
	Explain  explainCmd  `cmd:"" help:"Explain why a request is allowed or denied."`
	Diff     diffCmd     `cmd:"" help:"Show what a changed policy newly allows and denies."`
	Bench    benchCmd    `cmd:"" help:"Measure how fast a policy is evaluated."`
	Template templateCmd `cmd:"" help:"Print a template of a resource policy for a private API."`
}

// once returns an error if more than one of the file names is "-", because standard input can be read only
// once.
func once(names ...string) error {
	stdin := 0
	for _, n := range names {
		if n == "-" {
			stdin++
		}
	}
	if stdin > 1 {
		return cli.Usagef("standard input (-) can be read once only")
	}
	return nil
}

type templateCmd struct {
	Name string `arg:"" enum:"source-vpc,source-vpce" help:"source-vpc allows calls from one VPC, source-vpce calls through one endpoint."`
}

// Help is shown by `postern policy template --help`.
func (templateCmd) Help() string {
	return `Replace each placeholder, including its double braces. The placeholders are the id of the VPC or endpoint, and the
stage, method and path that the policy covers (* for all).

Example:
  postern policy template source-vpce | sed 's/{{vpceID}}/vpce-0123456789abcdef0/; s/{{[a-zA-Z]*OrWildcard}}/*/g'`
}

func (c *templateCmd) Run(g *cli.Globals) error {
	text, err := policy.Template(c.Name)
	if err != nil {
		return err
	}
	cli.Fprintf(g.Stdout, "%s", cli.Lines(text))
	return nil
}
