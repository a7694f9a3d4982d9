package finding_test

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/internal/projectcheck"
)

// accessChanges lists pairs of projects, and says whether a file that was saved for the first must fail for the second.
var accessChanges = map[string]struct {
	before, after edit
	differs       bool
}{
	"an authorizer is removed beside a key":  {slices.Concat(withKey, withAuthorizer("${Backend.Arn}")), withKey, true},
	"another function authorizes":            {withAuthorizer("${Backend.Arn}"), withAuthorizer("${Client.Arn}"), true},
	"the same function authorizes":           {withAuthorizer("${Backend.Arn}"), withAuthorizer("${Backend.Arn}"), false},
	"another user pool issues tokens":        {withUserPool("a"), withUserPool("b"), true},
	"the endpoint loses half of each subnet": {nil, withHalfSubnets, true},
	"a rule in front begins to forbid some paths": {
		withRuleInFront(somePaths, toEndpoint), withRuleInFront(somePaths, withForbidden), true,
	},
	"a role gains paths": {
		slices.Concat(signed, greedy, onlyOwnAccount, withRolePolicy("Allow", "GET/orders/new/*")),
		slices.Concat(signed, greedy, onlyOwnAccount, withRolePolicy("Allow", "GET/orders/*")), true,
	},
	"a role loses its Deny": {
		slices.Concat(signed, greedy, withRolePolicy("Deny", "GET/admin/*")),
		slices.Concat(signed, greedy), true,
	},
	"a policy names the ID of a role": {withRoleID, withRoleID, false},
}

var withRoleID = slices.Concat(signed, withDeny(`{StringNotLike: {aws:userid: !Sub "${Role.RoleId}:*"}}`))

func TestAccessChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("-short checks only the examples of each kind")
	}
	c := startCluster(t, 1)
	for name, change := range accessChanges {
		t.Run(name, func(t *testing.T) {
			c.deploy(t, change.before)
			saved, err := projectcheck.FileOf(collect(t, c.admin)).Marshal()
			must(t, err)
			expected, err := projectcheck.ParseFile(saved)
			must(t, err)
			c.deploy(t, change.after)
			report := collect(t, c.admin)
			report.Expect("access.yaml", expected)
			if !report.IsComplete() || hasFinding(report, "access-differs", "") != change.differs {
				t.Errorf("got the findings %+v for the file\n%s\nwant a difference: %t", report.Findings, saved, change.differs)
			}
		})
	}
}
