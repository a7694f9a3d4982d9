package policy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

type decisionJSON struct {
	ID           string         `json:"id"`
	Edge         string         `json:"edge"`
	Time         string         `json:"time"`
	Version      uint64         `json:"version"`
	Result       string         `json:"result"`
	Reason       string         `json:"reason"`
	RequestID    string         `json:"request_id"`
	Host         string         `json:"host"`
	Method       string         `json:"method"`
	Path         string         `json:"path"`
	APIID        string         `json:"api_id,omitempty"`
	Stage        string         `json:"stage,omitempty"`
	DeploymentID string         `json:"deployment_id,omitempty"`
	ResourcePath string         `json:"resource_path,omitempty"`
	Endpoint     string         `json:"endpoint,omitempty"`
	VPC          string         `json:"vpc,omitempty"`
	Source       string         `json:"source"`
	Principal    string         `json:"principal,omitempty"`
	AccessKeyID  string         `json:"access_key_id,omitempty"`
	Shortened    []string       `json:"shortened,omitempty"`
	Advice       string         `json:"advice,omitempty"`
	Causes       []string       `json:"causes,omitempty"`
	Policies     []evidenceJSON `json:"policies"`
}

type evidenceJSON struct {
	Kind        string          `json:"kind"`
	Name        string          `json:"name,omitempty"`
	Decided     bool            `json:"decided"`
	Effect      string          `json:"effect"`
	Statement   *int32          `json:"statement,omitempty"`
	Sid         string          `json:"sid,omitempty"`
	Document    string          `json:"document,omitempty"`
	Explanation json.RawMessage `json:"explanation,omitempty"`
	Unexplained string          `json:"unexplained,omitempty"`
}

// explainDecision looks up a denied request by its decision ID, and prints what the edge that denied it has
// recorded.
func explainDecision(ctx context.Context, g *cli.Globals, api cli.Client, id string) error {
	answer, err := cli.Call(ctx, &api, adminv1.AdminClient.ExplainDecision, &adminv1.ExplainDecisionRequest{Id: strings.TrimSpace(id)})
	if err != nil {
		return err
	}
	d := answer.GetDecision()
	if g.Output == "json" {
		cli.JSON(g.Stdout, decisionOf(d))
		return nil
	}
	writeDecision(g.Stdout, d)
	return nil
}

func decisionOf(d *edgev1.Decision) decisionJSON {
	out := decisionJSON{
		ID: d.GetId(), Edge: d.GetEdge(), Time: cli.Timestamp(time.Unix(0, d.GetTimeUnixNano())), Version: d.GetVersion(),
		Result: d.GetResult(), Reason: d.GetReason(), RequestID: d.GetRequestId(),
		Host: d.GetHost(), Method: d.GetMethod(), Path: d.GetPath(),
		APIID: d.GetApiId(), Stage: d.GetStage(), DeploymentID: d.GetDeploymentId(), ResourcePath: d.GetResourcePath(),
		Endpoint: d.GetEndpoint(), VPC: d.GetVpc(), Source: d.GetSource(), Principal: d.GetPrincipal(), AccessKeyID: d.GetAccessKey(),
		Shortened: d.GetShortened(), Advice: d.GetAdvice(), Causes: d.GetCauses(), Policies: []evidenceJSON{},
	}
	for _, p := range d.GetPolicies() {
		e := evidenceJSON{
			Kind: p.GetKind(), Name: p.GetName(), Decided: p.GetDecided(), Effect: p.GetEffect(), Sid: p.GetSid(),
			Document: p.GetDocument(), Explanation: p.GetExplanation(), Unexplained: p.GetUnexplained(),
		}
		if i := p.GetStatement(); i >= 0 {
			e.Statement = &i
		}
		out.Policies = append(out.Policies, e)
	}
	return out
}

// writeDecision prints a decision for people. Input of the client is quoted where
// necessary, because it can contain anything, such as terminal commands.
func writeDecision(w io.Writer, d *edgev1.Decision) {
	cli.Fprintf(w, "%s: %s\n\n", d.GetResult(), cli.Quoted(d.GetReason()))
	from := d.GetSource()
	if d.GetEndpoint() != "" {
		from += " in " + d.GetVpc() + " through " + d.GetEndpoint()
	}
	target := "unknown"
	if d.GetApiId() != "" {
		target = strings.TrimSuffix("API "+d.GetApiId()+" stage "+d.GetStage(), " stage ")
		if d.GetDeploymentId() != "" {
			target += ", deployment " + d.GetDeploymentId() + ", resource " + d.GetResourcePath()
		}
	}
	who := cmp.Or(d.GetPrincipal(), "anonymous")
	rows := [][]string{
		{
			"decision",
			d.GetId() + " at " + cli.Timestamp(time.Unix(0, d.GetTimeUnixNano())) +
				" by " + d.GetEdge() + " at version " + strconv.FormatUint(d.GetVersion(), 10),
		},
		{"request", cli.Quoted(d.GetMethod()) + " " + cli.Quoted("https://"+d.GetHost()+d.GetPath())},
		{"request id", d.GetRequestId()},
		{"target", target},
		{"source", from},
		{"caller", who},
	}
	if d.GetAccessKey() != "" {
		rows = append(rows, []string{"access key", cli.Quoted(d.GetAccessKey())})
	}
	if len(d.GetShortened()) > 0 {
		rows = append(rows, []string{"truncated", strings.Join(d.GetShortened(), ", ")})
	}
	cli.Table(w, rows)
	for _, cause := range d.GetCauses() {
		cli.Fprintf(w, "\nCause: %s\n", cause)
	}
	if d.GetAdvice() != "" && len(d.GetCauses()) == 0 {
		cli.Fprintf(w, "\n%s\n", d.GetAdvice())
	}
	for _, p := range d.GetPolicies() {
		word := ""
		switch {
		case p.GetDecided() && p.GetEffect() == "allow":
			// The request was denied by a later check, such as that of its API key.
			word = ", which allowed the request"
		case p.GetDecided():
			word = ", which decided"
		}
		title := p.GetKind() + " policy"
		if p.GetKind() == "boundary" {
			title = "permissions boundary"
		}
		if p.GetName() != "" {
			title += " " + p.GetName()
		}
		cli.Fprintf(w, "\nThe %s%s\n\n", title, word)
		text := p.GetText()
		if p.GetUnexplained() != "" {
			text = p.GetEffect()
			if p.GetStatement() >= 0 {
				text += fmt.Sprintf(" by statement %d", p.GetStatement())
			}
			text += ": " + p.GetUnexplained()
		}
		for line := range strings.Lines(text) {
			cli.Fprintln(w, strings.TrimRight("  "+strings.TrimSuffix(line, "\n"), " "))
		}
	}
}
