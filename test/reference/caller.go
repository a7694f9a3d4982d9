package reference

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// caller is the caller of a request; the zero value is anonymous.
type caller struct {
	arn     string
	account string
	// name is the part of the caller's ARN after the account.
	name string
	// root is the ARN of the caller's account.
	root string
	// role is the ARN of a session's role, without the role's path.
	role string
	// external is "Service" or "Federated" for a caller outside IAM. Its name is in name.
	external string
}

var callerARN = lazily(`^arn:([^:]+):(?:iam|sts)::([0-9]+):(root|user/.+|role/.+|assumed-role/[^/]+/.+|federated-user/.+)$`)

func readCaller(arn string) (caller, error) {
	if arn == "" {
		return caller{}, nil
	}
	if kind, name, _ := strings.Cut(arn, ":"); kind == "Service" || kind == "Federated" {
		return caller{external: kind, name: name}, nil
	}
	m := callerARN().FindStringSubmatch(arn)
	if m == nil {
		return caller{}, fmt.Errorf("the principal %q of the query is no caller", arn)
	}
	c := caller{arn: arn, account: m[2], name: m[3], root: "arn:" + m[1] + ":iam::" + m[2] + ":root"}
	if c.session() {
		c.role = "arn:" + m[1] + ":iam::" + m[2] + ":role/" + strings.Split(c.name, "/")[1]
	}
	return c, nil
}

func (c caller) session() bool { return strings.HasPrefix(c.name, "assumed-role/") }

// readContext returns the condition keys of a request. It derives keys from the caller and from the API's
// ARN, and then overrides them with the keys in given.
func readContext(c caller, resource []string, given map[string]policy.Values) (map[string][]string, error) {
	context := map[string][]string{}
	if len(resource) == 6 && resource[2] == "execute-api" {
		for key, value := range map[string]string{"aws:requestedregion": resource[3], "aws:resourceaccount": resource[4]} {
			if value != "" {
				context[key] = []string{value}
			}
		}
	}
	if c.external == "Service" {
		context["aws:principalisawsservice"] = []string{"true"}
	}
	if c.arn != "" {
		context["aws:principalisawsservice"] = []string{"false"}
		context["aws:viaawsservice"] = []string{"false"}
		context["aws:principalaccount"] = []string{c.account}
		context["aws:principalarn"] = []string{c.arn}
		kind, rest, _ := strings.Cut(c.name, "/")
		switch kind {
		case "root":
			context["aws:principaltype"] = []string{"Account"}
			context["aws:userid"] = []string{c.account}
		case "user":
			context["aws:principaltype"] = []string{"User"}
			context["aws:username"] = []string{rest[strings.LastIndex(rest, "/")+1:]}
		case "role":
			context["aws:principaltype"] = []string{"AssumedRole"}
		case "assumed-role":
			context["aws:principaltype"] = []string{"AssumedRole"}
			context["aws:principalarn"] = []string{c.role}
		case "federated-user":
			context["aws:principaltype"] = []string{"FederatedUser"}
			context["aws:userid"] = []string{c.account + ":" + rest}
		}
	}

	seen := map[string]bool{}
	for key, values := range given {
		key = strings.ToLower(key)
		if seen[key] {
			return nil, fmt.Errorf("the query gives the key %s twice", key)
		}
		seen[key] = true
		// Several headers with the same name form one value. An empty value counts as absent.
		if key == "aws:referer" || key == "aws:useragent" {
			joined := strings.Join(values, ",")
			if values = nil; joined != "" {
				values = policy.Values{joined}
			}
		}
		// An empty list means that the key is absent.
		context[key] = values
	}

	// A valid aws:CurrentTime also determines aws:EpochTime.
	if now := context["aws:currenttime"]; len(now) == 1 && fullTime().MatchString(now[0]) {
		if t, ok := date(now[0]); ok && t.Nanosecond() == 0 {
			context["aws:currenttime"] = []string{t.UTC().Format("2006-01-02T15:04:05Z")}
			if !seen["aws:epochtime"] {
				context["aws:epochtime"] = []string{strconv.FormatInt(t.Unix(), 10)}
			}
		}
	}
	return context, nil
}

var fullTime = lazily(`T\d\d:\d\d:\d\d`)

// principal implements Principal and NotPrincipal. It returns how the statement applies
// to the caller.
func (e *evaluation) principal(s statement) string {
	switch {
	case s.NotPrincipal == nil:
		return e.caller.named(s.Principal)
	case s.Effect == "Allow":
		// The statement applies to everyone who is not listed in any way, including anonymous callers.
		if e.caller.named(s.NotPrincipal) == "" {
			return direct
		}
		return ""
	}
	if e.caller.namedExternally(s.NotPrincipal) {
		return ""
	}
	// A Deny with NotPrincipal applies unless all of the caller's identities (account, role, session or
	// user) are listed.
	if slices.ContainsFunc(e.caller.levels(), func(level string) bool { return !e.caller.listed(s.NotPrincipal, level) }) {
		return direct
	}
	return ""
}

// named reports how a Principal element matches the caller: direct, delegated (only through the caller's
// account), or "" for no match.
func (c caller) named(element any) string {
	if c.namedExternally(element) {
		return direct
	}
	best := ""
	for _, entry := range awsEntries(element) {
		switch {
		case entry == "*":
			return direct
		case c.arn == "":
			// Anonymous callers have no name.
		case entry == c.account, rootOf(entry) == c.account:
			if best == "" {
				best = delegated
			}
		case entry == c.arn, c.role != "" && roleWithoutPath(entry) == c.role:
			best = direct
		}
	}
	return best
}

// namedExternally reports whether the caller is a service or an identity provider that a Principal
// element names.
func (c caller) namedExternally(element any) bool {
	byType, _ := element.(map[string]any)
	entries, ok := byType[c.external]
	return ok && slices.ContainsFunc(texts(entries), func(entry string) bool { return entry == c.name || entry == "*" })
}

// levels returns the identities of a caller that NotPrincipal checks: for a session
// its account, its role and the session itself; for a user the account and the user.
func (c caller) levels() []string {
	switch {
	case c.arn == "":
		return []string{""}
	case c.arn == c.root || c.name == "root":
		return []string{c.root}
	case c.session():
		return []string{c.root, c.role, c.arn}
	}
	return []string{c.root, c.arn}
}

// listed reports whether level, one of the caller's identities such as its account or role, is among the
// entries of a NotPrincipal element.
func (c caller) listed(element any, level string) bool {
	account := rootOf(level)
	return slices.ContainsFunc(awsEntries(element), func(entry string) bool {
		switch {
		case entry == "*":
			return true
		case level == "":
			return false
		case account != "":
			return entry == account || rootOf(entry) == account
		}
		return entry == level || level == c.role && roleWithoutPath(entry) == c.role
	})
}

// awsEntries returns the entries of an element that name accounts and their identities.
func awsEntries(element any) []string {
	if element == "*" {
		return []string{"*"}
	}
	entries, ok := element.(map[string]any)["AWS"]
	if !ok {
		return nil
	}
	return texts(entries)
}

var (
	rootARN = lazily(`^arn:[^:]+:iam::([0-9]+):root$`)
	roleARN = lazily(`^(arn:[^:]+:iam::[0-9]+:role/)(?:.*/)?([^/]+)$`)
)

// rootOf returns the account if arn is that of an account root, else an empty
// string.
func rootOf(arn string) string {
	if m := rootARN().FindStringSubmatch(arn); m != nil {
		return m[1]
	}
	return ""
}

// roleWithoutPath returns the ARN of a role without its path, empty for any other
// ARN. The name of a role is unique in its account, regardless of the path.
func roleWithoutPath(arn string) string {
	if m := roleARN().FindStringSubmatch(arn); m != nil {
		return m[1] + m[2]
	}
	return ""
}
