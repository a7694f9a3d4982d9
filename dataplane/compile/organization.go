package compile

import "github.com/posternhq/postern/internal/aws/organization"

// Membership holds the values of the condition keys that describe an account's place in an organization. Its
// slices and maps are shared by all requests, and must not be modified.
type Membership struct {
	// ID and Paths are the values of aws:PrincipalOrgID and aws:PrincipalOrgPaths for the account's callers.
	ID    string
	Paths []string
	// ResourceKeys holds aws:ResourceOrgID and aws:ResourceOrgPaths for the account's APIs, in the form of
	// policy.Request.Extra.
	ResourceKeys map[string][]string
}

// Organizations maps account IDs, or organization.AllAccounts, to their memberships.
type Organizations map[string]*Membership

func compileOrganizations(paths map[string]string) Organizations {
	all := Organizations{}
	for account, text := range paths {
		path := organization.Path(text)
		all[account] = &Membership{ID: path.ID(), Paths: []string{text}, ResourceKeys: path.ResourceKeys()}
	}
	return all
}

// Of returns the membership of an account, or nil if the account is in no organization.
func (o Organizations) Of(account string) *Membership {
	if len(o) == 0 {
		return nil
	}
	if m := o[account]; m != nil {
		return m
	}
	return o[organization.AllAccounts]
}

// AsMember returns the caller with the organization of its account.
func (c *Caller) AsMember(o Organizations) *Caller {
	m := o.Of(c.Principal.Account)
	if m == nil {
		return c
	}
	member := *c
	member.Principal.OrgID = m.ID
	member.Principal.OrgPaths = m.Paths
	return &member
}
