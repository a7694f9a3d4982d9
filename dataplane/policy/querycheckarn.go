package policy

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

const (
	apiIDLength = 10
	// minTruncatedAPIID is the length from which the beginning of an API ID is unlikely to be a made-up ID.
	minTruncatedAPIID = 7
)

func (c *QueryChecker) addAPIIDs(resources []string) {
	for _, resource := range resources {
		parts, _ := splitARN(resource)
		id, _, _ := strings.Cut(parts[arnColon], "/")
		if parts[servicePart] == invokeService && len(id) == apiIDLength && consistsOf(id, nameCharacters) {
			c.apiIDs[id] = true
		}
	}
}

// checkAPIID reports an API ID that is a truncated or prolonged copy of an ID in the policies. method is the last part
// of a method's ARN.
func (k *queryCheck) checkAPIID(method string) {
	given, _, _ := strings.Cut(method, "/")
	if len(given) == apiIDLength || len(given) < minTruncatedAPIID {
		return
	}
	for id := range k.apiIDs {
		if strings.HasPrefix(given, id) || strings.HasPrefix(id, given) {
			k.report("the API ID %q does not have %d characters; did you mean %s?", given, apiIDLength, id)
		}
	}
}

func (c *QueryChecker) addRolesWithPath(arns []string) {
	for _, arn := range arns {
		if _, role, _ := strings.Cut(arn, ":role/"); strings.Contains(role, "/") {
			c.rolesWithPath = append(c.rolesWithPath, arn)
		}
	}
}

// checkRolePath reports a session whose role may be one that a condition names with a path. The ARN of a session lacks
// the path, so the condition would miss the query although it matches the real request.
func (k *queryCheck) checkRolePath(p *Principal) {
	if !p.RolePathUnknown || k.queryHasKey(KeyPrincipalARN) {
		return
	}
	for _, arn := range k.rolesWithPath {
		if matches, _ := path.Match(path.Base(arn), path.Base(p.RoleARN)); matches {
			k.report("the policy tests aws:PrincipalArn for %s, but the ARN of a session lacks the role's path; "+
				"add aws:PrincipalArn with the role's ARN", arn)
			return
		}
	}
}

// uniqueIdentity returns what IAM keeps unique about a user or a role: its account, and its name in lower case.
func uniqueIdentity(arn string) (id identity, ok bool) {
	id, problem := parseIdentity(arn)
	id.name = strings.ToLower(id.name)
	return id, problem == "" && (id.kind == identityUser || id.kind == identityRole)
}

func (c *QueryChecker) addIdentities(arns []string) {
	for _, arn := range arns {
		if id, ok := uniqueIdentity(arn); ok {
			c.identities[id] = append(c.identities[id], arn)
		}
	}
}

// checkIdentitySpelling reports a user or a role that the policies name only with another path or in another letter
// case. The two cannot both exist.
func (k *queryCheck) checkIdentitySpelling(p *Principal) {
	given := cmp.Or(p.RoleARN, p.ARN)
	id, _ := uniqueIdentity(given)
	named := k.identities[id]
	matches := func(arn string) bool { return arn == given || p.RolePathUnknown && path.Base(arn) == path.Base(given) }
	if len(named) > 0 && !slices.ContainsFunc(named, matches) {
		k.report("the policy names %s, and an account cannot also have %s; correct the path or the letter case", named[0], given)
	}
}
