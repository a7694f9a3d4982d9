package trace

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/wildcard"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// An unknown value makes its statement unknown. The edge's explanation of each statement shows whether the others decide the
// request anyway.

// doubtfulPolicy is a policy with unknown values.
type doubtfulPolicy struct {
	// normalized identifies the policy in an edge's evidence.
	normalized []byte
	// unknown lists, by statement, the elements and the condition keys that contain an unknown value.
	unknown map[int][]string
	hop     reach.Hop
}

// policyKey is the key under which a View stores the doubtfulPolicy of a text.
type policyKey struct {
	text          string
	namesRealAPIs bool
}

// doubtfulPolicies returns the policies of a dry run that have unknown values.
func (t *trace) doubtfulPolicies(run *dryRun) (all []doubtfulPolicy) {
	add := func(key policyKey, hop reach.Hop) {
		if p := state.Memoize(t.view, key, func(*state.View) doubtfulPolicy { return t.findUnknownValues(key) }); len(p.unknown) > 0 {
			p.hop = hop
			all = append(all, p)
		}
	}
	addText := func(text, holder string) { add(policyKey{text: text}, unknownHop(hopkind.Policies, holder)) }
	decision := run.result.GetDecision()
	deployment := t.view.Find(statev1.Type_TYPE_DEPLOYMENT, "", decision.GetApiId()+"/"+decision.GetDeploymentId())
	addText(deployment.GetDeployment().GetRestApi().GetPolicy(), "the resource policy")
	endpoint := t.view.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", run.probe.GetEndpoint()).GetVpcEndpoint()
	hop := unknownHop(hopkind.Policies, "the endpoint's policy")
	marks := topology.Incompleteness(endpoint.GetEndpoint().GetTags())
	if marks != nil {
		hop.Detail = marks[0].GetValue()
	}
	add(policyKey{text: endpoint.GetPolicy(), namesRealAPIs: marks != nil}, hop)
	for _, r := range t.passed {
		addText(r.GetDomainName().GetDomain().GetPolicy(), "the policy of the domain name")
	}
	if run.probe.GetCaller() != nil {
		for _, text := range t.signerPolicies {
			addText(text, "a policy of the caller")
		}
	}
	return all
}

func (t *trace) findUnknownValues(key policyKey) (p doubtfulPolicy) {
	document, err := policy.Parse([]byte(key.text))
	if err != nil {
		return p
	}
	p = doubtfulPolicy{normalized: document.Normalize(policy.Target{}), unknown: map[int][]string{}}
	isUnknown := func(value string) bool {
		id := topology.APINamedBy(value)
		return t.isMadeUp(value) || key.namesRealAPIs && id != "" && t.view.Find(statev1.Type_TYPE_REST_API, "", id) == nil
	}
	for i := range document.Statements() {
		if elements := unknownElements(document.View(i), isUnknown); len(elements) > 0 {
			p.unknown[i] = elements
		}
	}
	return p
}

// unknownElements returns nothing for a statement that is not about the calls of APIs.
func unknownElements(s policy.StatementView, isUnknown func(string) bool) (elements []string) {
	isInvoke := func(action string) bool {
		return wildcard.Match(strings.ToLower(action), strings.ToLower(policy.DefaultAction))
	}
	resources := slices.DeleteFunc(s.Resource.Values, func(resource string) bool {
		parts := strings.SplitN(resource, ":", 4)
		return len(parts) == 4 && parts[0] == "arn" && !wildcard.Match(parts[2], "execute-api")
	})
	if slices.ContainsFunc(s.Action.Values, isInvoke) == s.Action.Negated || len(resources) == 0 && !s.Resource.Negated {
		return nil
	}
	if slices.ContainsFunc(resources, isUnknown) {
		elements = append(elements, "Resource")
	}
	if s.Principal != nil && slices.ContainsFunc(s.Principal.Exact, isUnknown) {
		elements = append(elements, "Principal")
	}
	for _, c := range s.Conditions {
		if slices.ContainsFunc(c.Values, isUnknown) {
			elements = append(elements, c.Key)
		}
	}
	return elements
}

// policyRange says what a policy can decide, whatever its unknown values are.
type policyRange struct {
	// deny names a Deny statement that certainly applies, or is empty.
	deny                      string
	allows, mayAllow, mayDeny bool
}

func rangeOf(statements []policy.ExplainedStatement, unknown map[int][]string) (r policyRange) {
	for _, s := range statements {
		elements := unknown[s.Index]
		if s.Failed != nil {
			first := cmp.Or(strings.ToLower(s.Failed.Key), strings.TrimPrefix(s.Failed.Element, "Not"))
			if !slices.Contains(elements, first) || s.FailedToo >= len(elements) {
				// A known element keeps the statement from applying.
				continue
			}
		}
		switch isCertain := len(elements) == 0; {
		case s.Effect == "Allow":
			r.mayAllow = true
			r.allows = r.allows || isCertain
		case isCertain:
			r.deny = wording.Statement(s.Index, s.Sid)
		default:
			r.mayDeny = true
		}
	}
	return r
}

// judgeUnknownValues returns the hop of a policy whose unknown values could decide a request, or nil. If the request is refused
// despite such values, refusal says why.
func (t *trace) judgeUnknownValues(run *dryRun) (unknown *reach.Hop, refusal []string, err error) {
	doubtful := t.doubtfulPolicies(run)
	if len(doubtful) == 0 || t.req.GetAdmitted() {
		return nil, nil, nil
	}
	evidence, err := t.policyEvidence(run)
	if err != nil {
		return nil, nil, err
	}
	open := slices.Clone(doubtful)
	for _, e := range evidence {
		var explanation struct{ Statements []policy.ExplainedStatement }
		document, err := policy.Parse([]byte(e.GetDocument()))
		if err != nil || json.Unmarshal(e.GetExplanation(), &explanation) != nil {
			continue
		}
		normalized := document.Normalize(policy.Target{})
		isSame := func(p doubtfulPolicy) bool { return bytes.Equal(p.normalized, normalized) }
		own := t.findUnknownValues(policyKey{text: e.GetDocument()})
		if i := slices.IndexFunc(doubtful, isSame); i >= 0 {
			own = doubtful[i]
		}
		const regardless = "Whatever the unknown values are, "
		// With credentials, the caller's own policy or an authorizer can allow what a resource policy does not.
		mustAllow := e.GetKind() == "endpoint" || e.GetKind() == "resource" && run.result.GetAuthorization() == "NONE"
		switch r := rangeOf(explanation.Statements, own.unknown); {
		case r.deny != "":
			return nil, []string{regardless + r.deny + " of the " + e.GetKind() + " policy denies the request."}, nil
		case mustAllow && !r.mayAllow:
			return nil, []string{regardless + "no statement of the " + e.GetKind() + " policy allows the request."}, nil
		case !r.mayDeny && r.allows == r.mayAllow:
			open = slices.DeleteFunc(open, isSame)
		}
	}
	if len(open) == 0 {
		return nil, nil, nil
	}
	return &open[0].hop, nil, nil
}

// policyEvidence returns the explanations of the policies that a dry run has evaluated.
func (t *trace) policyEvidence(run *dryRun) ([]*edgev1.PolicyEvidence, error) {
	if evidence := run.result.GetDecision().GetPolicies(); len(evidence) > 0 {
		return evidence, nil
	}
	probe := proto.CloneOf(run.probe)
	probe.ExplainsAllowed = true
	result, err := t.askAgain(run, probe)
	return result.GetDecision().GetPolicies(), err
}
