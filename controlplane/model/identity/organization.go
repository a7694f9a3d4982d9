package identity

import (
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/organization"
)

// DescribeOrganizations sets the condition keys for the organizations of a request's principal, which must already
// be set, and of the account that owns its resource.
func DescribeOrganizations(v *state.View, r *policy.Request, resourceAccount string) {
	members := organization.Members(v.Settings().GetOrganizations())
	if r.Principal != nil {
		if path := members.Of(r.Principal.Account); path != "" {
			member := *r.Principal
			member.OrgID = path.ID()
			member.OrgPaths = []string{string(path)}
			r.SetPrincipal(&member)
		}
	}
	for key, values := range members.Of(resourceAccount).ResourceKeys() {
		r.SetContext(key, values...)
	}
}
