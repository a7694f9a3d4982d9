package policy

import (
	"fmt"
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/evidence"
)

func (f policyFile) owned() diff.Owned { return diff.Owned{Document: f.doc, Owner: f.Owner} }

// requireOwnAPI adds the requirement that the policies belong to the API with this ARN. The current policy shows that, and so does a
// policy that AWS has returned. An ARN that first appears in an edited file may have been pasted from another API.
func requireOwnAPI(result *evidence.Result, api string, old, changed policyFile) {
	own := result.Require("The API of the policies is known").Routine()
	if old.owned().HasShortForm() && old.Owner == "" && changed.Owner == "" && !changed.IsQuoted {
		own.Miss("Only the new policy names that API. If it is yours, add --under %s", api)
		return
	}
	own.Observe("")
}

// foreignStatements warns about the statements whose resources all belong to other APIs than the owner.
func (f policyFile) foreignStatements() (warnings []policy.Problem) {
	mayBeOwn := func(resource string) bool {
		_, id, isExact := diff.CutAPI(resource)
		return !isExact || id == f.Owner
	}
	for i := 0; f.Owner != "" && i < f.doc.Statements(); i++ {
		resources := f.doc.View(i).Resource
		if !resources.Negated && len(resources.Values) > 0 && !slices.ContainsFunc(resources.Values, mayBeOwn) {
			warnings = append(warnings, policy.Problem{
				Path: fmt.Sprintf("Statement[%d].Resource", i),
				Message: fmt.Sprintf("%q can never match, because the policy belongs to the API %s; write execute-api:/ for that API",
					resources.Values[0], f.Owner),
				Class: policy.NeverMatches,
			})
		}
	}
	return warnings
}
