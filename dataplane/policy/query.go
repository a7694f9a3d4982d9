package policy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Query is a request as text, for files, command lines and other programs. In JSON:
//
//	{"principal": "arn:aws:iam::111122223333:user/ada", "action": "execute-api:Invoke",
//	 "resource": "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/pets",
//	 "context": {"aws:SourceVpce": "vpce-01d622316a7df47f9"}}
type Query struct {
	// Principal is the ARN of the caller; empty means an anonymous caller. A service or an
	// identity provider is written as Service:NAME or Federated:NAME.
	Principal string `json:"principal,omitempty"`
	// Action is service:Name; empty means execute-api:Invoke.
	Action string `json:"action,omitempty"`
	// Resource is the ARN of the requested resource, or "*" for an action that has no resource,
	// such as ec2:DescribeVpcs.
	Resource string `json:"resource"`
	// Account owns the resource; it matters only if Resource does not name one.
	Account string `json:"account,omitempty"`
	// Context holds condition keys by name, in any case. Keys that follow from
	// Principal can be omitted, and so can aws:ResourceAccount and aws:RequestedRegion
	// for the resource of an API. If they are given, they override these values.
	Context map[string]Values `json:"context,omitempty"`
	// Expect is the decision that a test expects. It has no effect on the request.
	Expect Expectation `json:"expect,omitempty"`
	// Name identifies the request in the results of a test. It has no effect on the request.
	Name string `json:"name,omitempty"`
}

// Expectation is the expected decision of a policy on a Query. The zero value accepts any decision.
type Expectation string

// The expectations. ExpectDeny accepts both kinds of denial.
const (
	ExpectAllow        Expectation = "allow"
	ExpectDeny         Expectation = "deny"
	ExpectExplicitDeny Expectation = "explicit-deny"
	ExpectImplicitDeny Expectation = "implicit-deny"
)

var expectedEffects = map[Expectation][]Effect{
	ExpectAllow:        {Allow},
	ExpectDeny:         {ExplicitDeny, Silent},
	ExpectExplicitDeny: {ExplicitDeny},
	ExpectImplicitDeny: {Silent},
}

// Accepts reports whether a decision's effect is the expected one.
func (e Expectation) Accepts(effect Effect) bool {
	return e == "" || slices.Contains(expectedEffects[e], effect)
}

// ParseQuery parses a Query from JSON. It is strict, since a misread request
// would lead to a wrong decision: invalid JSON, unknown or duplicate members
// and values of the wrong type are errors, which include the position.
func ParseQuery(text []byte) (*Query, error) { return parseQuery(text, false) }

// ParsePartialQuery is like ParseQuery, but the member "resource" is optional. It is for queries that state
// only the values that several requests have in common.
func ParsePartialQuery(text []byte) (*Query, error) { return parseQuery(text, true) }

func parseQuery(text []byte, partial bool) (*Query, error) {
	q, err := readQuery(text, partial)
	if err != nil {
		return nil, fmt.Errorf("request: %s", err.Problem.String())
	}
	return q, nil
}

func readQuery(text []byte, partial bool) (*Query, *Error) {
	p := parser{src: &source{text: text}}
	root, err := readJSON(p.src)
	if err != nil {
		return nil, err
	}
	if root.kind != jsonObject {
		return nil, p.src.errorf("", root.offset, "a request must be a JSON object, not %s", root.kind)
	}
	q := &Query{}
	resource := false
	for i := range root.members {
		m := &root.members[i]
		var into *string
		switch m.name {
		case "principal":
			into = &q.Principal
		case "action":
			into = &q.Action
		case "resource":
			into, resource = &q.Resource, true
		case "account":
			into = &q.Account
		case "name":
			into = &q.Name
		case "expect":
			into = (*string)(&q.Expect)
		case "context":
			if q.Context, err = p.parseContext(m.name, m.value); err != nil {
				return nil, err
			}
			continue
		default:
			return nil, p.src.errorf(m.name, m.offset,
				"unknown member %q; a request has principal, action, resource, account, context, expect and name", m.name)
		}
		e, err := p.parseString(m.name, m.value)
		if err != nil {
			return nil, err
		}
		*into = e.text
		if m.name == "expect" && expectedEffects[q.Expect] == nil {
			return nil, p.src.errorf(m.name, m.offset, "%q: must be allow, deny, explicit-deny or implicit-deny", e.text)
		}
	}
	if !resource && !partial {
		return nil, p.src.errorf("", root.offset, "resource is missing")
	}
	return q, nil
}

func (p *parser) parseContext(path string, n jsonNode) (map[string]Values, *Error) {
	if n.kind != jsonObject {
		return nil, p.src.errorf(path, n.offset, "must be an object that maps condition keys to values, not %s", n.kind)
	}
	context := make(map[string]Values, len(n.members))
	for i := range n.members {
		m := &n.members[i]
		values := Values{}
		// An empty list is valid here, and means that the key is absent.
		if m.value.kind != jsonArray || len(m.value.elems) > 0 {
			list, err := p.parseList("", m.value, true)
			if err != nil {
				return nil, err.prependPath(m.name).prependPath(path)
			}
			values = make(Values, len(list))
			for i, e := range list {
				values[i] = e.text
			}
		}
		context[m.name] = values
	}
	return context, nil
}

// DefaultAction is the action of every call of an API.
const DefaultAction = invokePrefix + invokeName

const (
	invokePrefix = invokeService + ":"
	invokeName   = "Invoke"
)

// isInvoke reports whether action equals DefaultAction. It compares the string in two halves, because the
// compiler inlines comparisons with such short constants instead of calling a function.
func isInvoke(action string) bool {
	const n = len(invokePrefix)
	return len(action) == len(DefaultAction) && action[:n] == invokePrefix && action[n:] == invokeName
}

// Request returns the Request that the query describes. It returns an error for
// an invalid principal, resource or context.
func (q *Query) Request() (*Request, error) {
	r := &Request{Action: q.Action}
	r.Action = cmp.Or(r.Action, DefaultAction)
	if q.Resource == "*" {
		r.Resource = []byte(q.Resource)
	} else if !r.SetResource(q.Resource) {
		return nil, fmt.Errorf("resource %q: not an ARN; write arn:aws:execute-api:region:account:api/stage/METHOD/path", q.Resource)
	}
	if parts, n := splitARN(q.Resource); n == arnParts && parts[accountPart] == "" && q.Account != "" {
		parts[accountPart] = q.Account
		r.Resource = []byte(strings.Join(parts[:], ":"))
	}
	r.setKeysFromAPIARN()
	if q.Principal != "" {
		p, err := ParsePrincipal(q.Principal)
		if err != nil {
			return nil, err
		}
		r.SetPrincipal(p)
	}
	// given has bit k set if q.Context supplies the value of Key k.
	var given uint64
	for name, values := range q.Context {
		lower := strings.ToLower(name)
		k, known := keysByName[lower]
		_, again := r.Extra[lower]
		if again || known && given&(1<<k) != 0 {
			return nil, fmt.Errorf("context: duplicate key %q; keys are not case-sensitive", name)
		}
		if known {
			given |= 1 << k
		}
		if known && k == KeyCurrentTime && len(values) == 1 {
			// Set Time instead of the key, as an edge does, so that aws:EpochTime gets the same time as
			// aws:CurrentTime.
			if at, err := time.Parse(time.RFC3339, values[0]); err == nil && at.Nanosecond() == 0 {
				r.Time = at
				continue
			}
		}
		r.setContext(lower, k, known, values)
	}
	return r, nil
}

// Values are the values of one condition key. In JSON they are a string or a
// list of strings; numbers and booleans are read as their text.
type Values []string

// MarshalJSON returns a single value as a string, and any other number of
// values as a list.
func (v Values) MarshalJSON() ([]byte, error) {
	switch len(v) {
	case 0:
		return []byte("[]"), nil // not null, even for a nil list
	case 1:
		return json.Marshal(v[0])
	}
	return json.Marshal([]string(v))
}

// UnmarshalJSON accepts one value or a list.
func (v *Values) UnmarshalJSON(b []byte) error {
	items := []json.RawMessage{b}
	if b = bytes.TrimSpace(b); len(b) > 0 && b[0] == '[' {
		// Unmarshal would otherwise reuse the first item, and overwrite the caller's bytes.
		items = nil
		if err := json.Unmarshal(b, &items); err != nil {
			return err
		}
	}
	out := make(Values, 0, len(items))
	for _, item := range items {
		switch item = bytes.TrimSpace(item); {
		case len(item) > 0 && item[0] == '"':
			var s string
			if err := json.Unmarshal(item, &s); err != nil {
				return err
			}
			out = append(out, s)
		case len(item) > 0 && (item[0] == '{' || item[0] == '[' || item[0] == 'n'):
			return fmt.Errorf("a context value must be a string, a number, a boolean or a list of those, not %s", item)
		default:
			out = append(out, string(item))
		}
	}
	*v = out
	return nil
}
