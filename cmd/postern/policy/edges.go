package policy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/policy/diff"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// listDecisions prints the latest denials of all edges, newest first.
func listDecisions(ctx context.Context, g *cli.Globals, api cli.Client, of string, limit uint32) error {
	id, stage, _ := strings.Cut(of, "/")
	answer, err := cli.Call(ctx, &api, adminv1.AdminClient.ListDecisions, &adminv1.ListDecisionsRequest{
		Query: &edgev1.DecisionQuery{ApiId: id, Stage: stage, Limit: limit},
	})
	if err != nil {
		return err
	}
	complain(g, answer.GetUnreached())
	if g.Output == "json" {
		for _, d := range answer.GetDecisions() {
			cli.JSON(g.Stdout, decisionOf(d))
		}
		return nil
	}
	if len(answer.GetDecisions()) == 0 {
		cli.Fprintln(g.Stdout, "The edges have no record of a denied request.")
		return nil
	}
	rows := [][]string{{"TIME", "DECISION", "RESULT", "FROM", "REQUEST"}}
	for _, d := range answer.GetDecisions() {
		rows = append(rows, []string{
			cli.Timestamp(time.Unix(0, d.GetTimeUnixNano()).Truncate(time.Second)), d.GetId(), d.GetResult(),
			strings.TrimSpace(d.GetSource() + " " + d.GetEndpoint()),
			cli.Quoted(d.GetMethod()) + " " + cli.Quoted("https://"+d.GetHost()+d.GetPath()),
		})
	}
	cli.Table(g.Stdout, rows)
	return nil
}

func complain(g *cli.Globals, unreached map[string]string) {
	for _, edge := range slices.Sorted(maps.Keys(unreached)) {
		g.Complain(fmt.Errorf("edge %s was not asked: %s", edge, unreached[edge]))
	}
}

type trialJSON struct {
	Requests     uint32      `json:"requests"`
	NewlyAllowed changed     `json:"newly_allowed"`
	NewlyDenied  changed     `json:"newly_denied"`
	Undecided    changed     `json:"undecided"`
	Comparison   diff.Result `json:"comparison"`
}

type changed struct {
	Requests uint32       `json:"requests"`
	Example  *exampleJSON `json:"example,omitempty"`
}

type exampleJSON struct {
	Time      string `json:"time"`
	Method    string `json:"method"`
	Path      string `json:"path"`
	Endpoint  string `json:"endpoint,omitempty"`
	VPC       string `json:"vpc,omitempty"`
	Source    string `json:"source"`
	Principal string `json:"principal,omitempty"`
}

func changedOf(n uint32, c *edgev1.Call) changed {
	if c == nil {
		return changed{Requests: n}
	}
	return changed{n, &exampleJSON{
		Time: cli.Timestamp(time.Unix(0, c.GetTimeUnixNano())), Method: c.GetMethod(), Path: c.GetPath(),
		Endpoint: c.GetEndpoint(), VPC: c.GetVpc(), Source: c.GetSource(), Principal: c.GetPrincipal(),
	}}
}

// tryPolicy returns how a policy would change the decisions on a stage's latest requests, and the stage's deployed policy.
func tryPolicy(ctx context.Context, g *cli.Globals, api cli.Client, of string, text []byte) (*adminv1.TryPolicyResponse, error) {
	id, stage, ok := strings.Cut(of, "/")
	if !ok || id == "" || stage == "" {
		return nil, cli.Usagef("--live %q: must be an API and its stage with a slash between them, such as orders/prod", of)
	}
	answer, err := cli.Call(ctx, &api, adminv1.AdminClient.TryPolicy, &adminv1.TryPolicyRequest{
		Trial: &edgev1.PolicyTrial{ApiId: id, Stage: stage, Policy: string(text)},
	})
	if err != nil {
		return nil, err
	}
	complain(g, answer.GetUnreached())
	return answer, nil
}

// printTrial prints the changes for real requests, and then the comparison of the policies.
func printTrial(g *cli.Globals, r *edgev1.TrialResult, compared diff.Result) {
	if g.Output == "json" {
		cli.JSON(g.Stdout, trialJSON{
			Comparison: compared,
			Requests:   r.GetRequests(), NewlyAllowed: changedOf(r.GetNewlyAllowed(), r.GetAllowedExample()),
			NewlyDenied: changedOf(r.GetNewlyRefused(), r.GetRefusedExample()),
			Undecided:   changedOf(r.GetUndecided(), r.GetUndecidedExample()),
		})
		return
	}
	cli.Fprintf(g.Stdout, "Of the latest %d requests that the edges remember:\n", r.GetRequests())
	rows := [][]string{
		{"  newly allowed", fmt.Sprint(r.GetNewlyAllowed()), exampleWords(r.GetAllowedExample())},
		{"  newly denied", fmt.Sprint(r.GetNewlyRefused()), exampleWords(r.GetRefusedExample())},
	}
	if r.GetUndecided() > 0 {
		rows = append(rows, []string{
			"  up to the caller's policies or authorizer",
			fmt.Sprint(r.GetUndecided()),
			exampleWords(r.GetUndecidedExample()),
		})
	}
	cli.Table(g.Stdout, rows)
	cli.Fprintf(g.Stdout, "\nFor all possible requests: %s", cli.Lines(compared.String()))
}

func exampleWords(c *edgev1.Call) string {
	if c == nil {
		return ""
	}
	text := "such as " + cli.Quoted(c.GetMethod()) + " " + cli.Quoted(c.GetPath()) + " from " + c.GetSource()
	if c.GetEndpoint() != "" {
		text += " in " + c.GetVpc() + " through " + c.GetEndpoint()
	}
	if c.GetPrincipal() != "" {
		text += " by " + c.GetPrincipal()
	}
	return text
}
