package policy

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// This file finds malformed values, actions, resources and principals in queries.

const (
	accountDigits = 12
	// maxEpochDigits is enough for seconds until the year 5138. A longer time is in milliseconds.
	maxEpochDigits = 11
	// minEpochDigits excludes the times before 1973. A shorter number is usually a date such as 20200701.
	minEpochDigits = 9
)

func (k *queryCheck) checkValues(key Key, values Values) {
	if len(values) > 1 && key != KeyReferer && key != KeyUserAgent {
		k.report("%s has %d values, but a request has only one", key, len(values))
	}
	for _, v := range values {
		if ok, want := isPossibleKeyValue(key, v); !ok {
			k.report("%s: %q is not %s", key, v, want)
		} else if key == KeySourceVpc || key == KeySourceVpce {
			k.checkID(key, v)
		}
	}
}

// sameFormat maps the lower-case names of AWS's other keys that contain an ID to a Key whose values have that format.
var sameFormat = map[string]Key{
	"aws:ec2instancesourcevpc": KeySourceVpc,
	"aws:resourceorgid":        KeyPrincipalOrgID,
	"aws:sourceorgid":          KeyPrincipalOrgID,
	"aws:vpceorgid":            KeyPrincipalOrgID,
	"aws:sourceaccount":        KeyPrincipalAccount,
	"aws:vpceaccount":          KeyPrincipalAccount,
}

// checkOtherValues checks the values of a key that has no Key constant.
func (k *queryCheck) checkOtherValues(name string, values Values) {
	lower := strings.ToLower(name)
	like, hasFormat := sameFormat[lower]
	for _, v := range values {
		switch {
		case hasFormat:
			if ok, want := isPossibleKeyValue(like, v); !ok {
				k.report("%s: %q is not %s", name, v, want)
			}
		case strings.HasPrefix(lower, "aws:principaltag/") && strings.ContainsFunc(v, isNotInIAMTag):
			k.report("%s: %q is not the value of an IAM tag, which has only letters, digits, spaces and %s", name, v, iamTagSymbols)
		case strings.ContainsFunc(v, unicode.IsControl):
			k.report("%s: %q contains a control character, such as the carriage return of a Windows text file", name, v)
		default:
			k.checkMisplacedID(name, v)
		}
	}
}

const iamTagSymbols = "_.:/=+-@"

func isNotInIAMTag(r rune) bool {
	return !unicode.In(r, unicode.L, unicode.Z, unicode.N) && !strings.ContainsRune(iamTagSymbols, r)
}

// checkMisplacedID reports an ID under an invented global key such as aws:VpceId, if the policies ignore that key, and
// test a key for such IDs that the query lacks.
func (k *queryCheck) checkMisplacedID(name, v string) {
	lower := strings.ToLower(name)
	if !strings.HasPrefix(lower, "aws:") || strings.Contains(lower, "/") || globalKeys[lower] != "" || k.tested[lower] != "" {
		return
	}
	for _, key := range []Key{KeySourceVpc, KeySourceVpce, KeyPrincipalOrgID} {
		if ok, _ := isPossibleKeyValue(key, v); ok && k.policyTestsKey(key) && !k.queryHasKey(key) {
			k.report("the policy does not test %q, but tests such IDs in %s; correct the name, or give that key an empty list", name, key)
		}
	}
}

// isPossibleKeyValue reports whether a request can have a value for a key. want describes the possible values.
func isPossibleKeyValue(key Key, v string) (ok bool, want string) {
	switch key {
	case KeySourceVpc:
		return isID(v, "vpc-"), "a VPC ID such as vpc-0123456789abcdef0"
	case KeySourceVpce:
		return isID(v, "vpce-"), "an endpoint ID such as vpce-0123456789abcdef0"
	case KeyPrincipalOrgID:
		return isID(v, "o-"), "an organization ID such as o-a1b2c3d4e5"
	case KeyVpcSourceIP, KeySourceIP:
		_, ok = parseAddr(v)
		return ok, "an IP address; write one address without a port, prefix length or spaces"
	case KeySecureTransport, KeyMultiFactorAuthPresent, KeyPrincipalIsAWSService, KeyViaAWSService:
		return parseBool(v) >= 0, "a boolean; write true or false"
	case KeyCurrentTime, KeyTokenIssueTime:
		_, ok = parseInstant(v)
		return ok && (!isDigits(v) || isEpochTime(v)), "a date such as 2020-07-01T00:00:00Z"
	case KeyEpochTime:
		return isEpochTime(v), "a whole number of seconds since 1970, such as 1593561600"
	case KeyMultiFactorAuthAge:
		return isDigits(v) && len(v) <= maxEpochDigits, "a whole number of seconds"
	case KeySourceVpcARN:
		return isVPCARN(v), "the ARN of a VPC, such as arn:aws:ec2:us-west-2:123456789012:vpc/vpc-0123456789abcdef0"
	case KeySourceARN:
		_, n := splitARN(v)
		return n == arnParts && strings.HasPrefix(v, "arn:") && strings.TrimSpace(v) == v, "an ARN"
	case KeyPrincipalARN:
		id, problem := parseIdentity(v)
		ok = problem == "" && id.partition != "" && isAccount(id.account) && id.kind != identitySession && !hasSpaceOrNonASCII(v)
		return ok, "the ARN of a user, role or account root; for a role session, write the role's ARN"
	case KeyPrincipalAccount, KeyResourceAccount:
		return isAccount(v), "an account ID of 12 digits"
	case KeyPrincipalType:
		types := []PrincipalType{TypeAccount, TypeUser, TypeFederatedUser, TypeAssumedRole, "Anonymous"}
		return slices.Contains(types, PrincipalType(v)), "Account, User, FederatedUser, AssumedRole or Anonymous"
	case KeyRequestedRegion:
		return isRegion(v), "a region such as us-west-2"
	case KeyUserID, KeyUsername:
		return v != "" && !hasSpaceOrNonASCII(v), "a name without white space"
	}
	return strings.TrimSpace(v) == v, "the value of a header, which never begins or ends with white space"
}

// checkID reports an ID that was damaged in copying. Made-up IDs such as vpce-other are useful in tests, so an ID
// that lacks AWS's format is a mistake only if it is nearly a well-formed ID of the policy.
func (k *queryCheck) checkID(key Key, v string) {
	if wellFormedID(v) || slices.Contains(k.ids, v) {
		return
	}
	for _, id := range k.ids {
		if wellFormedID(id) && (lookalike.EditDistance(v, id) <= maxTypos || strings.HasPrefix(v, id) || isTruncatedID(v, id)) {
			k.report("%s: %q does not have 8 or 17 hexadecimal digits; did you mean %s?", key, v, id)
			return
		}
	}
}

// isTruncatedID reports whether v is the beginning of an ID, and is too long to be a made-up ID such as vpce-0.
func isTruncatedID(v, id string) bool {
	_, number, _ := strings.Cut(v, "-")
	return len(number) > 8 && strings.HasPrefix(id, v)
}

func wellFormedID(id string) bool {
	_, number, _ := strings.Cut(id, "-")
	return (len(number) == 8 || len(number) == 17) && consistsOf(number, "0123456789abcdef")
}

// nameCharacters are the characters of IDs, regions and service names.
const nameCharacters = "abcdefghijklmnopqrstuvwxyz0123456789-"

func consistsOf(s, characters string) bool { return s != "" && strings.Trim(s, characters) == "" }

// isID reports whether s is the prefix and one word. A further hyphen indicates another kind of ID, as in vpce-svc-1,
// or a label of a DNS name.
func isID(s, prefix string) bool {
	rest, ok := strings.CutPrefix(s, prefix)
	return ok && consistsOf(rest, nameCharacters) && !strings.Contains(rest, "-")
}

func isVPCARN(s string) bool {
	parts, n := splitARN(s)
	return n == arnParts && parts[0] == "arn" && parts[servicePart] == "ec2" && isID(parts[arnColon], "vpc/vpc-")
}

func isAccount(s string) bool { return len(s) == accountDigits && isDigits(s) }

func isRegion(s string) bool {
	return consistsOf(s, nameCharacters) && strings.Count(s, "-") >= 2 && isDigits(s[strings.LastIndexByte(s, '-')+1:])
}

func (k *queryCheck) checkAction() {
	action := k.query.Action
	lower := strings.ToLower(action)
	service, name, _ := strings.Cut(lower, ":")
	switch {
	case lower == apiActions[0]:
	case !consistsOf(service, nameCharacters) || !consistsOf(name, nameCharacters):
		k.report("action %q is not the name of one action, such as %s", action, DefaultAction)
	case k.actions[lower] && !k.callsAPI():
		// AWS has more actions than this package knows, and the policy names this one.
	default:
		if why := explainUnknownAction(action); why != "" {
			k.report("action %q: %s", action, why)
		}
	}
}

func (k *queryCheck) checkResource() {
	resource := k.query.Resource
	parts, _ := splitARN(resource)
	ofAPI := parts[servicePart] == invokeService
	switch {
	case !ofAPI && k.callsAPI():
		k.report("resource %q is not the ARN of an API's method, but the action belongs to execute-api", resource)
		return
	case !ofAPI:
		if strings.TrimSpace(resource) != resource {
			k.report("resource %q begins or ends with white space", resource)
		}
		return
	case !k.callsAPI() && len(k.messages) == 0:
		k.report("action %q does not apply to the ARN of an API's method", k.query.Action)
	}
	parts[accountPart] = cmp.Or(parts[accountPart], k.query.Account)
	if why := explainImpossibleMethodARN(parts); why != "" {
		k.report("no request has the resource %q: %s", resource, why)
		return
	}
	k.checkAPIID(parts[arnColon])
	k.checkKeyMatchesDerived(KeyRequestedRegion, parts[regionPart], "resource")
	k.checkKeyMatchesDerived(KeyResourceAccount, parts[accountPart], "resource")
}

// checkKeyMatchesDerived reports a key whose value differs from the value that follows from another member of the query.
func (k *queryCheck) checkKeyMatchesDerived(key Key, derived, member string) {
	if v := k.firstValue(key); v != "" && v != derived {
		k.report("%s %q contradicts the %s, which implies %q", key, v, member, derived)
	}
}

var httpMethods = []string{"DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"}

// explainImpossibleMethodARN returns the reason why no request has an execute-api ARN with these parts, or "" if one can.
func explainImpossibleMethodARN(parts [arnParts]string) string {
	api, rest, _ := strings.Cut(parts[arnColon], "/")
	stage, rest, _ := strings.Cut(rest, "/")
	method, path, hasPath := strings.Cut(rest, "/")
	switch region := parts[regionPart]; {
	case !isRegion(region):
		return "it needs a region such as us-west-2"
	case parts[1] != PartitionOf(region):
		return "the partition of its region is " + PartitionOf(region)
	case !isAccount(parts[accountPart]):
		return "it needs an account ID of 12 digits"
	case api == "" && stage == "domainnames":
		// The policy of a private domain name is evaluated for the domain name's own ARN.
		return ""
	case !consistsOf(api, nameCharacters) || stage != "$default" && !consistsOf(strings.ToLower(stage), nameCharacters+"_"):
		return "it must end in API/STAGE/METHOD/PATH, with one API ID and one stage"
	case strings.HasPrefix(method, "$"):
		// The routes of a WebSocket API, such as $connect, have no method.
		return ""
	case !slices.Contains(httpMethods, method):
		return "the stage must be followed by one of " + strings.Join(httpMethods, ", ")
	case !hasPath:
		return "it ends at the method; append / for the root"
	case strings.HasPrefix(path, "/"):
		return "only one slash follows the method, because edges merge the slashes at the start of a path"
	case slices.Contains(strings.Split(path, "/"), "*"):
		return "only policies have wildcards; write the path of one request"
	case strings.ContainsAny(path, "?#"):
		return "the ARN of a request contains neither the query string nor the fragment"
	case hasSpaceOrNonASCII(path):
		return "it contains " + oddCharacters + ", which are percent-encoded in the path of a request"
	}
	return ""
}

func (k *queryCheck) checkPrincipal() {
	p, err := ParsePrincipal(k.query.Principal)
	switch {
	case err != nil:
	case hasSpaceOrNonASCII(p.ARN):
		k.report("principal %q contains %s", p.ARN, oddCharacters)
	case p.isExternal():
		if k.callsAPI() {
			k.report("principal %q cannot call an API; write the ARN of the role that it uses", p.ARN)
		}
	case !isAccount(p.Account):
		k.report("principal %q needs an account ID of 12 digits", p.ARN)
	default:
		k.checkRolePath(p)
		k.checkIdentitySpelling(p)
		k.checkKeyMatchesDerived(KeyPrincipalAccount, p.Account, "principal")
		k.checkKeyMatchesDerived(KeyPrincipalType, string(p.Type), "principal")
		// The ARN of a session lacks the role's path, which aws:PrincipalArn can add.
		given, _ := parseIdentity(k.firstValue(KeyPrincipalARN))
		if !p.RolePathUnknown || given.roleWithoutPath() != p.RoleARN {
			k.checkKeyMatchesDerived(KeyPrincipalARN, cmp.Or(p.RoleARN, p.ARN), "principal")
		}
	}
}

// isEpochTime reports whether v is a plausible time of a request, in seconds since 1970.
func isEpochTime(v string) bool {
	return isDigits(v) && len(v) >= minEpochDigits && len(v) <= maxEpochDigits
}
