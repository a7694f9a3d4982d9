package trace

import (
	"slices"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/placeholder"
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
