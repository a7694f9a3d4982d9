package trace

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/aws/wildcard"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A deployment continues with made-up values for the resources that Postern lacks. This file keeps such a value from
// deciding a trace: the hop that contains it is unchecked, whether it passes or stops the request.

// unknownHop returns the hop of a policy, a record or a rule that contains a made-up value.
func unknownHop(kind, holder string) reach.Hop {
	return reach.Hop{
		Kind:    kind,
		Passes:  true,
		Unknown: true,
		Reason:  hopv1.Reason_REASON_UNKNOWN_VALUE,
		Detail:  holder + " contains a made-up value, which stands for a secret or for a resource that Postern lacks",
	}
}

// discountUnknownValues withdraws the results of a path's hops that depend on an unknown value.
func discountUnknownValues(p *adminv1.ConnectionPath) {
	for _, h := range p.GetHops() {
		if h.GetKind() == reach.KindTarget && placeholder.OccursIn(h.GetSubject()) {
			h.Reason = hopv1.Reason_REASON_UNKNOWN_VALUE
			h.Detail = unknownHop(h.GetKind(), "the target's address").Detail
		}
		if h.GetReason() != hopv1.Reason_REASON_UNKNOWN_VALUE {
			continue
		}
		if !h.GetPasses() {
			p.Reached = true
			p.ConnectionFails = false
			p.Status = 0
			p.Refusal = nil
		}
		h.Passes = true
		h.Unchecked = true
		h.Partial = false
		h.Ignored = false
	}
}

// isMadeUp reports whether a value contains a placeholder, or is the invented ID of a resource that a stack has left out.
func (t *trace) isMadeUp(value string) bool {
	return placeholder.OccursIn(value) || slices.Contains(leniency.InventedIDs(t.view), value)
}

// unknownPolicy names a policy of a dry run in which a made-up value could decide the request, or returns "".
func (t *trace) unknownPolicy(run *dryRun) string {
	if t.req.GetAdmitted() {
		return ""
	}
	decision := run.result.GetDecision()
	deployment := t.view.Find(statev1.Type_TYPE_DEPLOYMENT, "", decision.GetApiId()+"/"+decision.GetDeploymentId())
	endpoint := t.view.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", run.probe.GetEndpoint())
	switch {
	case t.dependsOnMadeUpValue(deployment.GetDeployment().GetRestApi().GetPolicy()):
		return "the resource policy"
	case t.dependsOnMadeUpValue(endpoint.GetVpcEndpoint().GetPolicy()):
		return "the endpoint's policy"
	}
	for _, r := range t.passed {
		if t.dependsOnMadeUpValue(r.GetDomainName().GetDomain().GetPolicy()) {
			return "the policy of the domain name"
		}
	}
	if run.probe.GetCaller() != nil && slices.ContainsFunc(t.signerPolicies, t.dependsOnMadeUpValue) {
		return "a policy of the caller"
	}
	return ""
}

func (t *trace) noteSignerPolicies(signer *identity.Holder) {
	policies := signer.Policies(t.view)
	t.signerPolicies = nil
	for _, p := range policies.Granting {
		t.signerPolicies = append(t.signerPolicies, p.Document)
	}
	if policies.Boundary != nil {
		t.signerPolicies = append(t.signerPolicies, policies.Boundary.Document)
	}
}

// policyKey is the key under which a View stores the result of dependsOnMadeUpValue.
type policyKey string

// dependsOnMadeUpValue reports whether a statement about the calls of APIs contains a made-up value.
func (t *trace) dependsOnMadeUpValue(text string) bool {
	return text != "" && state.Memoize(t.view, policyKey(text), func(*state.View) bool {
		document, err := policy.Parse([]byte(text))
		for i := 0; err == nil && i < document.Statements(); i++ {
			if slices.ContainsFunc(valuesThatDecideCalls(document.View(i)), t.isMadeUp) {
				return true
			}
		}
		return false
	})
}

func valuesThatDecideCalls(s policy.StatementView) []string {
	isInvoke := func(action string) bool {
		return wildcard.Match(strings.ToLower(action), strings.ToLower(policy.DefaultAction))
	}
	values := slices.DeleteFunc(s.Resource.Values, func(resource string) bool {
		parts := strings.SplitN(resource, ":", 4)
		return len(parts) == 4 && parts[0] == "arn" && !wildcard.Match(parts[2], "execute-api")
	})
	if slices.ContainsFunc(s.Action.Values, isInvoke) == s.Action.Negated || len(values) == 0 && !s.Resource.Negated {
		return nil
	}
	if s.Principal != nil {
		values = append(values, s.Principal.Exact...)
	}
	for _, c := range s.Conditions {
		values = append(values, c.Values...)
	}
	return values
}

// unknownRecord returns the hop of a passed DNS record whose target is made up.
func (t *trace) unknownRecord() (hop reach.Hop, found bool) {
	for _, r := range t.passed {
		if set := r.GetRrset(); t.isMadeUp(set.GetAlias().GetDnsName()) || slices.ContainsFunc(set.GetValues(), t.isMadeUp) {
			return unknownHop(hopkind.Name, "a DNS record for "+t.target.host), true
		}
	}
	return reach.Hop{}, false
}

// hasUnknownRule reports whether a condition of a listener's rules contains a made-up value, such as a secret header.
func hasUnknownRule(l *statev1.Listener) bool {
	for _, rule := range balancing.Rules(l) {
		for _, c := range rule.GetConditions() {
			if placeholder.OccursIn(prototext.Format(c)) {
				return true
			}
		}
	}
	return false
}
