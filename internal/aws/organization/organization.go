// Package organization maps accounts to their organizations. Postern does not implement AWS Organizations.
// A cluster setting lists the members instead, so that policies can use condition keys such as
// aws:PrincipalOrgID, and so that resources can be shared without invitations.
//
// The package has no side effects.
package organization

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// AllAccounts is the key of the entry that applies to every account without an entry of its own.
const AllAccounts = "*"

// defaultRoot is the ID of the root in a path that was given as only an organization's ID.
const defaultRoot = "r-root"

var (
	accountFormat = pattern.Lazy(`^[0-9]{12}$`)
	// AWS nests organizational units at most five levels deep.
	pathFormat = pattern.Lazy(`^o-[a-z0-9]{10,32}/r-[a-z0-9]{4,32}/(ou-[a-z0-9]{4,32}-[a-z0-9]{8,32}/){0,5}$`)
)

// Path is an account's position in an organization, in the format of aws:PrincipalOrgPaths. For example,
// o-a1b2c3d4e5/r-ab12/ou-ab12-11111111/ consists of the IDs of the organization, of its root and of an
// organizational unit. The path is empty for an account that is in no organization.
type Path string

// Parse checks an entry of the setting, and returns its path in normal form. The text may omit the final
// slash. It may also be only an organization's ID, which places the account directly below the root.
func Parse(account, text string) (Path, error) {
	if account != AllAccounts && !accountFormat().MatchString(account) {
		return "", fmt.Errorf("%.40q is neither an account ID of 12 digits nor %s", account, AllAccounts)
	}
	path := strings.TrimSuffix(text, "/")
	if !strings.Contains(path, "/") {
		path += "/" + defaultRoot
	}
	path += "/"
	if !pathFormat().MatchString(path) {
		return "", fmt.Errorf(
			"%.200q is neither an organization ID such as o-a1b2c3d4e5, nor a path such as o-a1b2c3d4e5/r-ab12/ou-ab12-11111111",
			text)
	}
	return Path(path), nil
}

// ID returns the ID of the organization, or "" for the empty path.
func (p Path) ID() string {
	id, _, _ := strings.Cut(string(p), "/")
	return id
}

// InUnit reports whether the account is in an organizational unit, directly or through nested units.
func (p Path) InUnit(unit string) bool { return strings.Contains(string(p), "/"+unit+"/") }

// These are the condition keys for the organization of a resource's account, in lower case.
const (
	ResourceIDKey    = "aws:resourceorgid"
	ResourcePathsKey = "aws:resourceorgpaths"
)

// ResourceKeys returns the values of the condition keys for a resource of an account with this path. It returns nil
// for the empty path.
func (p Path) ResourceKeys() map[string][]string {
	if p == "" {
		return nil
	}
	return map[string][]string{ResourceIDKey: {p.ID()}, ResourcePathsKey: {string(p)}}
}

// Members is the value of the setting. It maps account IDs, or AllAccounts, to paths in normal form.
type Members map[string]string

// Of returns the path of an account.
func (m Members) Of(account string) Path {
	if path, ok := m[account]; ok || account == "" {
		return Path(path)
	}
	return Path(m[AllAccounts])
}

// Together reports whether two accounts are in the same organization.
func (m Members) Together(a, b string) bool {
	id := m.Of(a).ID()
	return id != "" && id == m.Of(b).ID()
}
