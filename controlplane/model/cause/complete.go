package cause

import (
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// CompleteDecision adds to an edge's decision the causes that the configuration shows. If account is not empty, it first
// removes the policies of other accounts.
func CompleteDecision(v *state.View, d *edgev1.Decision, account string) {
	if account != "" {
		withhold(v, d, account)
	}
	d.Causes = Finder{View: v, Account: account}.Refusal(d)
}

// withhold redacts, in the explanation d of an access decision, each policy that does not belong to
// account. This can affect the API caller's own policies and the VPC endpoint's policy.
func withhold(v *state.View, d *edgev1.Decision, account string) {
	api := v.Find(statev1.Type_TYPE_REST_API, "", d.GetApiId()).GetKey().GetAccount()
	owners := map[string]string{
		"resource": api, "authorizer": api,
		"endpoint": v.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", d.GetEndpoint()).GetKey().GetAccount(),
	}
	caller := ""
	if parts := strings.SplitN(d.GetPrincipal(), ":", 6); len(parts) == 6 {
		caller = parts[4]
	}
	for i, p := range d.GetPolicies() {
		owner, ok := owners[p.GetKind()]
		if !ok {
			owner = caller
		}
		if owner != account {
			d.Policies[i] = &edgev1.PolicyEvidence{
				Kind:        p.GetKind(),
				Decided:     p.GetDecided(),
				Effect:      p.GetEffect(),
				Statement:   -1,
				Unexplained: "this policy belongs to another account",
			}
		}
	}
}
