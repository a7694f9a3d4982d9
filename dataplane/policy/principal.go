package policy

import (
	"fmt"
	"strings"
)

// PrincipalType is the type of an authenticated caller, and the value of
// aws:PrincipalType.
type PrincipalType string

const (
	TypeAccount       PrincipalType = "Account" // the root user
	TypeUser          PrincipalType = "User"
	TypeFederatedUser PrincipalType = "FederatedUser"
	TypeAssumedRole   PrincipalType = "AssumedRole"

	// TypeService is an AWS service, and TypeFederated is an identity provider. This package calls both
	// "external" callers. They belong to no account, have no ARN and never call an API. They appear only in
	// trust policies and in the resource policies of other services.
	TypeService   PrincipalType = "Service"
	TypeFederated PrincipalType = "Federated"
)

// isExternal reports whether the caller is a service or an identity provider.
func (p *Principal) isExternal() bool { return p.Type == TypeService || p.Type == TypeFederated }

// externalPrincipalName returns the string that identifies an AWS service or identity provider in place of an ARN,
// such as "Service:lambda.amazonaws.com".
func externalPrincipalName(t PrincipalType, name string) string { return string(t) + ":" + name }

// parseExternalPrincipal is the inverse of externalPrincipalName. It returns nil for any other string.
func parseExternalPrincipal(s string) *Principal {
	kind, name, _ := strings.Cut(s, ":")
	p := &Principal{Type: PrincipalType(kind), ARN: s}
	if !p.isExternal() || name == "" || strings.ContainsAny(name, "*?") {
		return nil
	}
	return p
}

// Principal is an authenticated caller. A nil *Principal is an anonymous one.
// Evaluation only reads it, so requests may share it.
type Principal struct {
	Type PrincipalType
	// ARN is the caller's own ARN: that of the user, the role session, the
	// federated user session, or the account root. For an external caller it is the type and
	// the name, as in "Service:lambda.amazonaws.com".
	ARN string
	// Account is the caller's account id.
	Account string
	// RoleARN is the ARN of the role of a role session, empty for other types. The
	// ARN of a session does not include the path of its role; if the path is not
	// known from elsewhere, RoleARN has no path and RolePathUnknown is true.
	RoleARN         string
	RolePathUnknown bool
	// UserName is the friendly name of an IAM user (aws:username), empty otherwise.
	UserName string
	// UserID is aws:userid, such as AIDA…, AROA…:session; empty if not known.
	UserID string
	// OrgID and OrgPaths are aws:PrincipalOrgID and aws:PrincipalOrgPaths;
	// empty for an account outside any organisation.
	OrgID    string
	OrgPaths []string
	// Tags are the principal's tags by lower-cased name.
	Tags map[string]string
}

// ParsePrincipal returns the Principal for the ARN of a user, role, role session,
// federated user or account root, with all fields that follow from the ARN. It also accepts
// "Service:NAME" and "Federated:NAME", where NAME is written as in a Principal element.
func ParsePrincipal(arn string) (*Principal, error) {
	if p := parseExternalPrincipal(arn); p != nil {
		return p, nil
	}
	id, problem := parseIdentity(arn)
	if problem != "" {
		return nil, fmt.Errorf("principal %q: %s", arn, problem)
	}
	p := &Principal{ARN: arn, Account: id.account}
	switch id.kind {
	case identityAccount:
		if id.partition == "" {
			return nil, fmt.Errorf("principal %q: not an ARN", arn)
		}
		p.Type, p.UserID = TypeAccount, id.account
	case identityUser:
		p.Type, p.UserName = TypeUser, id.name
	case identityRole:
		p.Type, p.RoleARN = TypeAssumedRole, arn
	case identitySession:
		p.Type = TypeAssumedRole
		p.RoleARN = id.roleWithoutPath()
		p.RolePathUnknown = true
	case identityFederatedUser:
		p.Type, p.UserID = TypeFederatedUser, id.account+":"+id.name
	default:
		return nil, fmt.Errorf("principal %q: not the ARN of a caller", arn)
	}
	return p, nil
}

type identityKind uint8

const (
	identityAnyone identityKind = iota
	identityAccount
	identityUser
	identityRole
	identitySession
	identityFederatedUser
	// identityDeleted is the unique ID that IAM puts into a policy in place of a deleted user or role.
	identityDeleted
)

// identity is a parsed entry of Principal.AWS.
type identity struct {
	kind      identityKind
	partition string // empty for a bare account id
	account   string
	// name is the name of the user, role or federated user, without its path.
	name string
}

func (id identity) roleWithoutPath() string {
	return "arn:" + id.partition + ":iam::" + id.account + ":role/" + id.name
}

// parseIdentity parses an entry of Principal.AWS; problem says why it is invalid.
func parseIdentity(s string) (id identity, problem string) {
	switch {
	case s == "*":
		return identity{kind: identityAnyone}, ""
	case strings.ContainsAny(s, "*?"):
		return id, "a principal can't contain partial wildcards; use a condition on aws:PrincipalArn with ArnLike"
	case isDigits(s):
		return identity{kind: identityAccount, account: s}, ""
	case isUniqueID(s):
		return identity{kind: identityDeleted}, ""
	}
	parts, n := splitARN(s)
	if n != arnParts || parts[0] != "arn" {
		return id, `not a principal; write "*", an account id, or the ARN of a user, role, session or account root`
	}
	id = identity{partition: parts[1], account: parts[4]}
	service, resource := parts[2], parts[5]
	if id.partition == "" || parts[3] != "" || !isDigits(id.account) {
		return id, "not the ARN of a principal; write arn:partition:iam::account:name, with the account's digits and no region"
	}
	kind, rest, _ := strings.Cut(resource, "/")
	id.name = rest[strings.LastIndexByte(rest, '/')+1:]
	switch {
	case service == "iam" && resource == "root":
		id.kind = identityAccount
	case service == "iam" && kind == "user" && id.name != "":
		id.kind = identityUser
	case service == "iam" && kind == "role" && id.name != "":
		id.kind = identityRole
	case service == "iam" && kind == "group":
		return id, "a group can't be a principal; list its users or the account"
	case service == "sts" && kind == "assumed-role":
		role, session, _ := strings.Cut(rest, "/")
		if role == "" || session == "" {
			return id, "the ARN of a session is arn:partition:sts::account:assumed-role/role/session"
		}
		id.kind, id.name = identitySession, role
	case service == "sts" && kind == "federated-user" && rest != "":
		id.kind, id.name = identityFederatedUser, rest
	default:
		return id, "not the ARN of a user, role, session, federated user or account root"
	}
	return id, ""
}

// isUniqueID reports whether s is a unique id, which IAM puts in place of a
// deleted principal.
func isUniqueID(s string) bool {
	if len(s) < 16 || s[:4] != "AIDA" && s[:4] != "AROA" {
		return false
	}
	for i := range len(s) {
		if (s[i] < 'A' || s[i] > 'Z') && (s[i] < '0' || s[i] > '9') {
			return false
		}
	}
	return true
}

// principalSet is a compiled Principal or NotPrincipal element.
type principalSet struct {
	anyone bool
	// anyFederated is true if the element names every identity provider.
	anyFederated bool
	accounts     stringSet
	// exact holds the ARNs of users, roles, sessions and federated users as written, and the names of AWS
	// services and identity providers (see externalPrincipalName).
	exact stringSet
	// sessions is true if exact contains the ARN of a role session.
	sessions bool
	// roles holds the ARN of each listed role with its path removed. It is used to match role sessions
	// whose role's path is unknown (Principal.RolePathUnknown). That is safe because a role's name is
	// unique in its account, whatever its path.
	roles stringSet
}

func (s *principalSet) add(text string, id identity) {
	switch id.kind {
	case identityAnyone:
		s.anyone = true
	case identityAccount:
		s.accounts.add(id.account)
	case identityDeleted:
		// A deleted user or role matches no caller, so nothing is added.
	case identityRole:
		s.roles.add(id.roleWithoutPath())
		s.exact.add(text)
	default:
		s.exact.add(text)
		s.sessions = s.sessions || id.kind == identitySession
	}
}

// principalMatch describes whether and how a statement's principal matches a caller. Its constants are ordered from
// the weakest match to the strongest.
type principalMatch uint8

const (
	matchNone principalMatch = iota
	// matchAccount means that the statement names only the caller's account, so the caller's own policies
	// must also allow the request.
	matchAccount
	matchDirect
)

// match evaluates a Principal element: whether and how it names the caller.
func (s *principalSet) match(p *Principal) principalMatch {
	switch {
	case s.anyone:
		return matchDirect
	case p == nil:
		return matchNone
	case s.namesCallerARN(p) || s.namesRole(p) || s.anyFederated && p.Type == TypeFederated:
		return matchDirect
	case s.accounts.has(p.Account):
		return matchAccount
	}
	return matchNone
}

// namesCallerARN reports whether the set names the caller's own ARN. For role sessions
// it skips the lookup if the set names no sessions, as most policies name roles.
func (s *principalSet) namesCallerARN(p *Principal) bool {
	return (s.sessions || !p.isSession()) && s.exact.has(p.ARN)
}

// namesIdentities reports whether the set names an account, or a user, role or session in one, as opposed
// to only AWS services and identity providers.
func (s *principalSet) namesIdentities() bool {
	for name := range s.exact.all() {
		if parseExternalPrincipal(name) == nil {
			return true
		}
	}
	return s.accounts.len() > 0
}

// isSession reports whether the caller is a session of a role, not the role itself.
func (p *Principal) isSession() bool { return p.RoleARN != "" && len(p.ARN) != len(p.RoleARN) }

func (s *principalSet) namesRole(p *Principal) bool {
	switch {
	case p.RoleARN == "":
		return false
	case p.RolePathUnknown:
		return s.roles.has(p.RoleARN)
	}
	return s.exact.has(p.RoleARN)
}

// exempts evaluates the NotPrincipal element of a Deny. It exempts a caller
// only if it lists every level that IAM checks: the account, the role of a
// session, and the caller itself. For the root user there is only the account.
func (s *principalSet) exempts(p *Principal) bool {
	switch {
	case s.anyone:
		return true
	case p != nil && p.isExternal():
		return s.match(p) != matchNone
	case p == nil || !s.accounts.has(p.Account):
		return false
	case p.Type == TypeAccount:
		return true
	case p.Type == TypeAssumedRole && p.ARN == p.RoleARN:
		return s.namesRole(p)
	case p.Type == TypeAssumedRole:
		return s.namesCallerARN(p) && s.namesRole(p)
	}
	return s.namesCallerARN(p)
}

func (p *parser) parsePrincipals(path string, m *jsonMember) (*principals, *Error) {
	out := &principals{name: m.name, negated: m.name == "NotPrincipal", offset: m.offset}
	n := m.value
	if n.kind == jsonString {
		if n.text != "*" {
			return nil, p.src.errorf(path, n.offset, `the only principal without a type is "*"; write {"AWS": %q}`, n.text)
		}
		out.anyone, out.compiled.anyone = true, true
		return out, nil
	}
	if n.kind != jsonObject || len(n.members) == 0 {
		return nil, p.src.errorf(path, n.offset, `must be "*" or an object such as {"AWS": "123456789012"}`)
	}
	for i := range n.members {
		tm := &n.members[i]
		at := path + "." + tm.name
		values, err := p.parseList(at, tm.value, false)
		if err != nil {
			return nil, err
		}
		switch tm.name {
		case "AWS":
			for j, v := range values {
				id, problem := parseIdentity(v.text)
				if problem != "" {
					return nil, p.src.errorf(indexedPath(at, values, j), v.offset, "%q: %s", v.text, problem)
				}
				out.compiled.add(v.text, id)
			}
		case "Service", "Federated":
			for j, v := range values {
				switch {
				case p.general && tm.name == "Federated" && v.text == "*":
					out.compiled.anyFederated = true
				case v.text == "" || strings.ContainsAny(v.text, "*?"):
					return nil, p.src.errorf(indexedPath(at, values, j), v.offset,
						"%q: a %s principal must be a name without wildcards", v.text, tm.name)
				default:
					out.compiled.exact.add(externalPrincipalName(PrincipalType(tm.name), v.text))
				}
			}
		case "CanonicalUser":
			return nil, p.src.errorf(at, tm.offset, "CanonicalUser is for S3 only; write AWS with an ARN")
		default:
			return nil, p.src.errorf(at, tm.offset, "unknown principal type %q; must be AWS, Service or Federated", tm.name)
		}
		out.byType = append(out.byType, principalType{tm.name, values})
	}
	return out, nil
}
