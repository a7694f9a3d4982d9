package console

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// decision is a refused call with its reasons, as returned by decisionOf. It is the data for the template
// "decision", which any page can include with {{template "decision" .Refused}}.
type decision struct {
	typesetter
	*edgev1.Decision
	Evidence []evidence
	// Names finds the names of the API, the VPC and the endpoint.
	Names directory
}

// evidence is the result of evaluating one policy for the call.
type evidence struct {
	*edgev1.PolicyEvidence
	Title      string
	Lines      []policyLine
	Statements []policy.ExplainedStatement
	NearMisses []policy.NearMiss
}

// policyLine is a line of a policy's text.
type policyLine struct {
	Number int
	Text   string
	// Decides is true if the line belongs to the deciding statement.
	Decides bool
	// First is true for the first line of the deciding statement.
	First bool
}

// decisionOf fetches the explanation of a refused call from the edges. id is the value of the response
// header x-postern-decision.
func (v *visit) decisionOf(id string) (decision, error) {
	answer, err := v.admin.ExplainDecision(v.ctx, &adminv1.ExplainDecisionRequest{Id: strings.TrimSpace(id)})
	if err != nil {
		return decision{}, err
	}
	d := decision{Decision: answer.GetDecision(), Names: v.directory()}
	for _, p := range answer.GetDecision().GetPolicies() {
		d.Evidence = append(d.Evidence, evidenceOf(p))
	}
	return d, nil
}

var policyTitles = map[string]string{
	"resource": "Resource policy of the API", "endpoint": "Policy of the VPC endpoint", "identity": "Policy of the caller",
	"boundary": "Permissions boundary of the caller", "session": "Session policy of the caller", "authorizer": "Policy from the authorizer",
}

func evidenceOf(p *edgev1.PolicyEvidence) evidence {
	e := evidence{PolicyEvidence: p, Title: cmp.Or(policyTitles[p.GetKind()], p.GetKind())}
	var explained struct {
		Statements []policy.ExplainedStatement `json:"statements"`
		NearMisses []policy.NearMiss           `json:"near_misses"`
	}
	// A missing policy has no explanation.
	if json.Unmarshal(p.GetExplanation(), &explained) == nil {
		e.Statements, e.NearMisses = explained.Statements, explained.NearMisses
	}
	first, last := 0, 0
	if i := int(p.GetStatement()); i >= 0 && i < len(e.Statements) {
		first, last = linesOf(p.GetDocument(), e.Statements[i])
	}
	for i, text := range strings.Split(strings.TrimSpace(p.GetDocument()), "\n") {
		if n := i + 1; text != "" {
			e.Lines = append(e.Lines, policyLine{n, text, n >= first && n <= last, n == first})
		}
	}
	return e
}

// linesOf returns the first and the last line of a statement in the text of its policy.
func linesOf(document string, s policy.ExplainedStatement) (first, last int) {
	rest := document
	for range s.Line - 1 {
		_, rest, _ = strings.Cut(rest, "\n")
	}
	for range s.Column - 1 {
		_, size := utf8.DecodeRuneInString(rest)
		rest = rest[size:]
	}
	var value json.RawMessage
	if json.NewDecoder(strings.NewReader(rest)).Decode(&value) != nil {
		return s.Line, s.Line
	}
	return s.Line, s.Line + strings.Count(string(value), "\n")
}

var effects = map[string]string{"allow": "allows", "explicit-deny": "denies", "silent": "does not allow"}

// Says describes the policy's effect on the call.
func (e evidence) Says() string { return cmp.Or(effects[e.GetEffect()], e.GetEffect()) }

// Command returns the CLI command that shows the same information.
func (d decision) Command() string { return "postern policy explain --decision " + d.GetId() }

// Caller describes the identity that made the refused call.
func (d decision) Caller() string {
	return cmp.Or(d.GetPrincipal(), "anonymous")
}

// DecidedBy explains the policy's effect, such as "by statement 1 (OnlyOurs)". It returns "" if the reason
// is unknown.
func (e evidence) DecidedBy() string {
	switch {
	case e.GetStatement() < 0 && e.GetUnexplained() != "":
		return ""
	case e.GetStatement() < 0:
		return "because no statement applies"
	}
	text := "by statement " + strconv.Itoa(int(e.GetStatement()))
	if e.GetSid() != "" {
		text += " (" + e.GetSid() + ")"
	}
	return text
}
