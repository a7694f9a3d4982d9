package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/pattern"
)

// The output of get-rest-api names the API that owns the policy. A policy that was copied from another API still has that API's
// ID in its resources, so the resources alone do not show the owner.

// oneAPI matches a resource of exactly one API. Its groups are the text before the API's ID, and the ID.
var oneAPI = pattern.Lazy(`^(arn:[a-z-]+:execute-api:[a-z0-9-]+:\d+:)([\w-]+)/`)

// foreignStatements warns about the statements whose resources all belong to other APIs than the owner.
func (f policyFile) foreignStatements() (warnings []policy.Problem) {
	mayBeOwn := func(resource string) bool {
		match := oneAPI().FindStringSubmatch(resource)
		return match == nil || match[2] == f.owner
	}
	for i := 0; f.owner != "" && i < f.doc.Statements(); i++ {
		resources := f.doc.View(i).Resource
		if !resources.Negated && len(resources.Values) > 0 && !slices.ContainsFunc(resources.Values, mayBeOwn) {
			warnings = append(warnings, policy.Problem{
				Path: fmt.Sprintf("Statement[%d].Resource", i),
				Message: fmt.Sprintf("%q can never match, because the policy belongs to the API %s; write execute-api:/ for that API",
					resources.Values[0], f.owner),
				Class: policy.NeverMatches,
			})
		}
	}
	return warnings
}

func (f policyFile) resources() (all []string) {
	for i := 0; f.doc != nil && i < f.doc.Statements(); i++ {
		all = append(all, f.doc.View(i).Resource.Values...)
	}
	return all
}

// ownerARN returns the beginning of the owner's resources, or "" if the file does not show it.
func (f policyFile) ownerARN() string {
	for _, resource := range f.resources() {
		if match := oneAPI().FindStringSubmatch(resource); match != nil && f.owner != "" {
			return match[1] + f.owner + "/"
		}
	}
	return ""
}

// deployedAPI is like diff.DeployedAPI, but prefers the owner of the deployed policy.
func deployedAPI(a, b policyFile) string {
	isShort := func(resource string) bool { return strings.HasPrefix(resource, "execute-api:/") }
	switch {
	case a.ownerARN() != "" && slices.ContainsFunc(b.resources(), isShort):
		return a.ownerARN()
	case b.ownerARN() != "" && slices.ContainsFunc(a.resources(), isShort):
		return b.ownerARN()
	}
	return diff.DeployedAPI(a.doc, b.doc)
}
