package trace

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/known"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/aws/wildcard"
	"github.com/posternhq/postern/internal/display/wording"
)

// unknownElement is a statement's Resource, Principal or condition that contains an unknown value.
type unknownElement struct {
	// name is Resource, Principal, or a condition key in lower case.
	name string
	// isNegated is true for NotResource and NotPrincipal.
	isNegated bool
	condition *policy.ConditionView
}

// unknownElements returns nothing for a statement that is not about the calls of APIs.
func unknownElements(s policy.StatementView, isUnknown func(string) bool) (elements []unknownElement) {
	isInvoke := func(action string) bool {
		return wildcard.Match(strings.ToLower(action), strings.ToLower(policy.DefaultAction))
	}
	resources := slices.DeleteFunc(s.Resource.Values, func(resource string) bool {
		parts := strings.SplitN(resource, ":", 4)
		return len(parts) == 4 && parts[0] == "arn" && !wildcard.Match(parts[2], "execute-api")
	})
	if slices.ContainsFunc(s.Action.Values, isInvoke) == s.Action.Negated || len(resources) == 0 && !s.Resource.Negated {
		return nil
	}
	if slices.ContainsFunc(resources, isUnknown) {
		elements = append(elements, unknownElement{name: "Resource", isNegated: s.Resource.Negated})
	}
	if p := s.Principal; p != nil && slices.ContainsFunc(slices.Concat(p.Exact, p.Accounts), isUnknown) {
		elements = append(elements, unknownElement{name: "Principal", isNegated: p.Negated})
	}
	for _, c := range s.Conditions {
		if slices.ContainsFunc(c.Values, isUnknown) {
			elements = append(elements, unknownElement{name: c.Key, condition: &c})
		}
	}
	return elements
}

// explanation contains the parts of a policy.Explanation that show what an unknown value could change.
type explanation struct {
	Context    []policy.ContextValue
	Statements []policy.ExplainedStatement
}

// isSettled reports whether an element has the same result for all its unknown values. That is so if the request matches one
// of the known values, or can never have the condition's key.
func (x explanation) isSettled(e unknownElement, s policy.ExplainedStatement) bool {
	if e.condition == nil {
		return s.Applies && !e.isNegated
	}
	i := slices.IndexFunc(x.Context, func(v policy.ContextValue) bool { return strings.EqualFold(v.Key, e.name) })
	if i < 0 || e.condition.Operator == "Null" {
		return false
	}
	values := x.Context[i].Values
	if len(values) == 0 {
		return known.IsNetworkKey(e.name)
	}
	return len(values) == 1 && !placeholder.OccursIn(values[0]) && e.condition.Matches(values[0])
}

// policyRange says what a policy can decide, whatever its unknown values are.
type policyRange struct {
	// deny names a Deny statement that certainly applies, or is empty.
	deny                      string
	allows, mayAllow, mayDeny bool
}

func (x explanation) rangeOf(unknown map[int][]unknownElement) (r policyRange) {
	for _, s := range x.Statements {
		var open []string
		for _, e := range unknown[s.Index] {
			if !x.isSettled(e, s) {
				open = append(open, e.name)
			}
		}
		if s.Failed != nil {
			first := cmp.Or(strings.ToLower(s.Failed.Key), strings.TrimPrefix(s.Failed.Element, "Not"))
			if !slices.Contains(open, first) || s.FailedToo >= len(open) {
				// A known element keeps the statement from applying.
				continue
			}
		}
		switch isCertain := len(open) == 0; {
		case s.Effect == "Allow":
			r.mayAllow = true
			r.allows = r.allows || isCertain
		case isCertain:
			r.deny = wording.Statement(s.Index, s.Sid)
		default:
			r.mayDeny = true
		}
	}
	return r
}
