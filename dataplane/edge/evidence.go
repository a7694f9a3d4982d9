package edge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/known"
	"github.com/posternhq/postern/internal/aws/organization"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// maxExplanationBytes limits the size of one policy's explanation, in bytes, so that the whole response fits
// into the largest message that clients accept.
const maxExplanationBytes = 1 << 20

// FindDecision returns the denial with this ID, explained by the policies that decided it. If the edge does
// not have it, the DecisionSearch describes the denials that the edge does have.
func (e *Edge) FindDecision(id string) (*edgev1.Decision, *edgev1.DecisionSearch) {
	d := e.denials.find(id)
	if d == nil {
		kept, oldest := e.denials.countAndOldest()
		s := &edgev1.DecisionSearch{Capacity: uint32(len(e.denials.slots)), Kept: uint32(kept)}
		if kept > 0 {
			s.OldestUnixNano = oldest.UnixNano()
		}
		return nil, s
	}
	return d.explain(e.cfg.ID), nil
}

// explain returns everything that is known about a denial.
func (d *denial) explain(edge string) *edgev1.Decision {
	m := d.summary(edge)
	for i := range d.policies {
		m.Policies = append(m.Policies, d.policies[i].explain(d))
	}
	return m
}

// ListDecisions returns the latest denials that a query selects, without their policies.
func (e *Edge) ListDecisions(q *edgev1.DecisionQuery) *edgev1.DecisionList {
	list := &edgev1.DecisionList{}
	for _, d := range e.denials.latest(q) {
		list.Decisions = append(list.Decisions, d.summary(e.cfg.ID))
	}
	return list
}

// summary describes a denial without its policies.
func (d *denial) summary(edge string) *edgev1.Decision {
	m := &edgev1.Decision{
		Id: d.id, Edge: edge, TimeUnixNano: d.time.UnixNano(), Version: d.version,
		Result: refusals[d.verdict].result, Reason: refusals[d.verdict].reason,
		RequestId: d.requestID, Host: validUTF8(d.host), Method: validUTF8(d.method), Path: validUTF8(d.path),
		ApiId: d.apiID, Stage: d.stage, DeploymentId: d.deployment, ResourcePath: d.resourcePath,
		Endpoint: d.endpoint, Vpc: d.vpc, Shortened: d.truncated, AccessKey: validUTF8(d.accessKey),
		RoutingRuleId: d.rule, RoutedPath: validUTF8(d.routedPath),
	}
	if d.verdict < firstFault {
		m.Advice = advice[d.verdict]
	}
	if d.detail != "" {
		m.Reason += ": " + validUTF8(d.detail)
	}
	if d.source.IsValid() {
		m.Source = d.source.String()
	}
	if d.request != nil && d.request.Principal != nil {
		m.Principal = d.request.Principal.ARN
	}
	return m
}

const missingPolicyMessage = "this policy is missing, and a private API can't be called without one"

var policyKindNames = map[policy.Source]string{
	policy.SourceResource:   "resource",
	policy.SourceEndpoint:   "endpoint",
	policy.SourceIdentity:   "identity",
	policy.SourceAuthorizer: "authorizer",
	policy.SourceBoundary:   "boundary", policy.SourceSession: "session",
}

func (e *policyEvidence) explain(d *denial) *edgev1.PolicyEvidence {
	m := &edgev1.PolicyEvidence{
		Kind: policyKindNames[e.source], Name: e.name, Decided: e.decided,
		Effect: e.decision.Effect.String(), Statement: int32(e.decision.Statement),
	}
	if e.program == nil {
		m.Unexplained = missingPolicyMessage
		return m
	}
	m.Sid = sidOf(e.program, e.decision.Statement)
	// Clone the stored request, because evaluating a policy writes to the request's scratch buffers.
	r := d.request.Clone()
	if e.anonymous {
		anonymizeCaller(r)
	}
	if got := e.program.Eval(r); got != e.decision {
		m.Unexplained = fmt.Sprintf("the decision depends on values that were too long to keep: %q", d.truncated)
		return m
	}
	program := indentPolicy(e.program)
	x := program.Explain(r)
	x.NearMisses = slices.DeleteFunc(x.NearMisses, func(m policy.NearMiss) bool { return isImpossibleNearMiss(m, x.Context) })
	explanation, err := x.MarshalJSON()
	if err != nil {
		m.Unexplained = err.Error()
		return m
	}
	words := validUTF8(x.String())
	document := validUTF8(string(program.Document().Text()))
	if n := len(explanation) + len(words) + len(document); n > maxExplanationBytes {
		m.Unexplained = fmt.Sprintf("the explanation of %d statements has %d bytes, which is too long to send; "+
			"run `postern policy explain` with the policy",
			e.program.Document().Statements(), n)
		return m
	}
	m.Explanation = explanation
	m.Text = words
	m.Document = document
	return m
}

// isImpossibleNearMiss reports whether a near miss proposes a value for a key that no such request has, such as aws:SourceIp in a
// request through an endpoint.
func isImpossibleNearMiss(m policy.NearMiss, context []policy.ContextValue) bool {
	return known.IsNetworkKey(m.Element) && slices.ContainsFunc(context, func(c policy.ContextValue) bool {
		return strings.EqualFold(c.Key, m.Element) && len(c.Values) == 0
	})
}

// indentPolicy reformats a policy with one value per line, so that the line numbers in an explanation are
// useful. Policies are stored as a single line.
func indentPolicy(p *policy.Program) *policy.Program {
	var b bytes.Buffer
	stored := p.Document().Text()
	if bytes.ContainsRune(stored, '\n') || json.Indent(&b, stored, "", "  ") != nil {
		return p
	}
	doc, err := policy.Parse(b.Bytes())
	if err != nil {
		return p
	}
	for _, compile := range []func(*policy.Document) (*policy.Program, error){policy.Compile, policy.CompileIdentity} {
		if lines, err := compile(doc); err == nil {
			return lines
		}
	}
	return p
}

func anonymizeCaller(r *policy.Request) {
	r.SetPrincipal(nil)
	r.Unset(policy.KeyTokenIssueTime)
	r.Unset(policy.KeyMultiFactorAuthPresent)
	r.Unset(policy.KeyMultiFactorAuthAge)
	r.Extra = maps.Clone(r.Extra)
	maps.DeleteFunc(r.Extra, func(key string, _ []string) bool {
		return key != compile.ViaDomainARNKey && key != organization.ResourceIDKey && key != organization.ResourcePathsKey
	})
}

// validUTF8 makes a client's value valid UTF-8, as protobuf requires.
func validUTF8(s string) string { return strings.ToValidUTF8(s, "\ufffd") }

func (q *request) decidingSid() string {
	switch q.outcome.Source {
	case policy.SourceResource:
		return sidOf(q.stage.Policy, q.outcome.Statement)
	case policy.SourceEndpoint:
		return sidOf(q.endpoint.Policy, q.outcome.Statement)
	case policy.SourceIdentity:
		return sidInPolicies(q.principal.Policies, q.decidingPolicy.identity, q.outcome.Statement)
	case policy.SourceAuthorizer:
		return sidOf(q.authorization.Policy, q.outcome.Statement)
	case policy.SourceBoundary:
		return sidInPolicies(q.principal.Boundary, 0, q.outcome.Statement)
	case policy.SourceSession:
		return sidInPolicies(q.caller.Session.Policies, q.decidingPolicy.session, q.outcome.Statement)
	}
	return ""
}

func sidInPolicies(list []compile.NamedPolicy, at, statement int) string {
	if at < 0 {
		return ""
	}
	return sidOf(list[at].Program, statement)
}

// sidOf returns the Sid of a statement, empty if it has none or there is no
// statement.
func sidOf(p *policy.Program, statement int) string {
	if p == nil || statement < 0 {
		return ""
	}
	return p.Document().Sid(statement)
}
