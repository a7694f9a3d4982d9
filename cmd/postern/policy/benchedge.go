package policy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/policybench"
	"github.com/posternhq/postern/chaos/policyedge"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
)

// checkEdge rejects the flags that do not apply to --edge.
func (c *benchCmd) checkEdge() error {
	if !c.Edge {
		return nil
	}
	for _, flag := range []struct {
		name  string
		given bool
	}{
		{"a built-in workload", len(c.Workload) > 0},
		{"--endpoint-policy", c.EndpointPolicy != ""},
		{"--identity-policy", len(c.IdentityPolicy) > 0},
		{"--bind", len(c.Bind) > 0},
		{"--processors", len(c.Processors) > 0},
		{"--save", c.Save != ""},
		{"--baseline", c.Baseline != ""},
		{"--max-slowdown", c.MaxSlowdown != nil},
		{"--max-time", c.MaxTime != nil},
		{"--svg", c.SVG != ""},
		{"--statements", c.Statements},
		{"--accept", len(c.Accept) > 0},
	} {
		if flag.given {
			return cli.Usagef("%s can't be used together with --edge; it applies only to measuring the engine alone", flag.name)
		}
	}
	switch {
	case len(c.Policy) == 0:
		return cli.Usagef("--edge needs a file with a resource policy")
	case c.Count != nil && *c.Count < estimate.MinRuns:
		return cli.Usagef("--count %d: --edge needs at least %d runs to tell a difference from noise", *c.Count, estimate.MinRuns)
	}
	return nil
}

// runEdge measures policies through an edge.
func (c *benchCmd) runEdge(ctx context.Context, g *cli.Globals, docs []*policy.Document, requests []*policy.Query) error {
	config := policyedge.Config{Requests: requests, Duration: c.Duration, Rounds: *c.Count}
	for i, doc := range docs {
		kind := c.of(doc)
		config.Private = config.Private || kind == policy.PrivateResourcePolicy
		if kind != policy.ResourcePolicy && kind != policy.PrivateResourcePolicy {
			return cli.Usagef("%s cannot be deployed: --edge needs the resource policy of an API", c.Policy[i])
		}
		config.Policies = append(config.Policies, policyedge.Policy{Name: c.Policy[i], Document: doc})
	}
	draw := benchProgress(g)
	config.Progress = func(done, runs int) {
		if draw != nil {
			draw(policybench.Progress{Done: done - 1, Runs: runs, Elapsed: 1, Length: 1})
		}
	}
	if g.Output != "json" {
		cli.Fprintln(g.Stderr, "measuring through the edge of a temporary cluster")
	}
	report, err := policyedge.Run(ctx, config)
	if draw != nil {
		cli.Raw(g.Stderr, "\r\033[K")
	}
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, report)
	} else {
		printEdgeReport(g, report, len(docs))
	}
	return nil
}

func printEdgeReport(g *cli.Globals, r *policyedge.Report, policies int) {
	cli.Fprintf(g.Stdout, "%s API with a mock integration; %d of %s, %d in flight, %d rounds\n",
		strings.ToLower(r.EndpointType), r.Sent, cli.Counted(r.Requests, "request"), r.InFlight, r.Rounds)
	for _, o := range r.LeftOut {
		cli.Fprintf(g.Stdout, "left out %s, beginning with request %d: %s\n",
			cli.Counted(len(o.Requests), "request"), o.Requests[0], o.Reason)
	}
	for _, group := range r.Groups {
		printEdgeGroup(g, group, policies)
	}
	cli.Fprintln(g.Stdout)
	if !slices.ContainsFunc(r.Groups, func(group policyedge.Group) bool { return group.Allowed }) {
		cli.Fprintln(g.Stdout, "No request was allowed. To measure allowed calls, name some with --requests.")
	}
	if slices.ContainsFunc(r.Groups, func(group policyedge.Group) bool { return group.Signed }) {
		cli.Fprintln(g.Stdout, "The callers' own policies allow everything, so only a Deny stops a caller in the API's account.")
	}
	cli.Fprintln(g.Stdout, "Every response had the expected decision. CPU/request includes the client, which shares the edge's cores.")
}

func printEdgeGroup(g *cli.Globals, group policyedge.Group, policies int) {
	decision := "denied"
	if group.Allowed {
		decision = "allowed"
	}
	if len(group.Results[1:]) < policies {
		decision += ", but not by every policy"
	}
	noun := "anonymous request"
	if group.Signed {
		noun = "signed request"
	}
	cli.Fprintf(g.Stdout, "\n%s: %s\n", decision, cli.Counted(group.Requests, noun))
	rows := [][]string{{"policy", "requests/s", "p50", "p99", "CPU/request", "decision", "share"}}
	for _, r := range group.Results {
		cost := "-"
		share := "-"
		if r.Share > 0 {
			cost = policybench.FormatNumber(r.DecisionNS) + " ns"
			share = fmt.Sprintf("%.2g%%", r.Share)
		}
		rate := fmt.Sprintf("%s ±%.1f%%", cli.Thousands(r.PerSecond.Center), r.PerSecond.Spread())
		rows = append(rows, []string{r.Policy, rate, shortTime(r.P50 * 1e6), shortTime(r.P99 * 1e6), shortTime(r.RequestNS), cost, share})
	}
	cli.Table(g.Stdout, rows)
	for _, r := range group.Results {
		for _, change := range r.Changes {
			difference := fmt.Sprintf("%+.1f%%", change.Percent.Center)
			if change.Noise {
				difference = "within the noise"
			}
			cli.Fprintf(g.Stdout, "requests/s of %s against %s: %s (95%% interval %+.1f%% to %+.1f%%)\n",
				r.Policy, change.Against, difference, change.Percent.Low, change.Percent.High)
		}
	}
}
