package policy

import (
	"context"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
)

type explainCmd struct {
	cli.Client
	Decision string `help:"Explain a denial by an edge: the id in the response header x-postern-decision." placeholder:"ID"`
	Of       string `help:"Without a policy: list only denials of this API, or of one of its stages." placeholder:"API[/STAGE]"`
	Limit    uint32 `help:"Without a policy: how many denials to list; 50 by default, at most 200." placeholder:"N"`
	policyFlag
	kindFlag
	varFlag
	requestFlags
}

// Help is shown by `postern policy explain --help`.
func (explainCmd) Help() string {
	return `For each statement, prints whether it applies, or else the first element that does not match the request. It also
lists the single changes that would get the request allowed. Describe the request with flags or in a file, as for
policy eval. With --decision, the command explains a real request that an edge denied. With neither a policy nor
--decision, it lists the latest denials, which each edge keeps in memory.

Examples:
  postern policy explain --of orders/prod
  postern policy explain --decision 7h3k9w2x5c
  postern policy explain policy.json --resource arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/pets -c aws:SourceVpce=vpce-0123456789abcdef0`
}

func (c *explainCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.withInputs(g, func(in *inputs) error { return c.run(ctx, in) })
}

func (c *explainCmd) run(ctx context.Context, in *inputs) error {
	g := in.Globals
	if err := c.take(); err != nil {
		return err
	}
	if c.Decision != "" {
		if c.Policy != "" || c.stated() || c.Requests != "" {
			return cli.Usagef("--decision can't be used together with a policy or the flags of a request")
		}
		return explainDecision(ctx, g, c.Client, c.Decision)
	}
	if c.Policy == "" {
		if c.stated() || c.Requests != "" {
			return cli.Usagef("policy explain: a file with a policy or --decision must be given")
		}
		return listDecisions(ctx, g, c.Client, c.Of, c.Limit)
	}
	if err := once(c.Policy, c.Requests); err != nil {
		return err
	}
	queries, err := c.queries(in)
	if err != nil {
		return err
	}
	program, _, err := c.load(in, c.Policy)
	if err != nil {
		return err
	}
	requests := make([]*policy.Request, len(queries))
	for i, q := range queries {
		if requests[i], err = q.Request(); err != nil {
			return inFile(c.Requests, i, err)
		}
	}
	found := newMistakes(g, c.Requests, program.Document())
	for i, r := range requests {
		found.check(i, queries[i])
		x := program.Explain(r)
		if g.Output == "json" {
			cli.JSON(g.Stdout, x)
			continue
		}
		if i > 0 {
			cli.Fprintln(g.Stdout)
		}
		if len(requests) > 1 {
			cli.Fprintf(g.Stdout, "request %d: ", i)
		}
		cli.Fprintf(g.Stdout, "%s", cli.Lines(x.String()))
	}
	return nil
}
