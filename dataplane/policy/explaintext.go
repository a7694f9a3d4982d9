package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file builds the sentences of an Explanation. Each sentence states the request's value and then the
// policy's requirement, whether or not the element matches.

func sortByOffset(tests []elementTest) {
	slices.SortStableFunc(tests, func(a, b elementTest) int { return a.offset - b.offset })
}

func (x *explainer) describeConditionTest(t *elementTest) string {
	f := x.req.lookup(&t.condition.key)
	op, name := t.block.op, t.block.name
	verb := "fails"
	if t.holds {
		verb = "holds"
	}
	want := describeRequirement(op, t.key.values)
	switch {
	case op.family == familyNull:
		return describeRequestValues(f) + "; the policy requires it to be " + describeNullRequirement(t.condition, t.key.values)
	case f.n == 0:
		text := fmt.Sprintf("absent, and %s %s for an absent key", name, verb)
		if !t.holds {
			text += "; the policy requires " + want
		}
		return text
	case op.set != noSet && f.n == 1 && f.at(0) == "":
		return fmt.Sprintf(`is "", an empty set, and %s %s for an empty set`, name, verb)
	}
	switch {
	case op.set == forAllValues, op.set == noSet && f.n > 1 && op.negated:
		want = "each value to be " + want
	case op.set == forAnyValue, f.n > 1:
		want = "some value to be " + want
	}
	text := describeRequestValues(f)
	if f.n == 1 {
		if kind := op.family.expectedTypeIfInvalid(f.at(0), false); kind != "" {
			text += ", which is not " + kind
		}
	}
	text += "; the policy requires " + want
	return text + x.unmatchableValueHint(op, t.key.values)
}

func describeRequestValues(f contextValues) string {
	switch f.n {
	case 0:
		return "absent"
	case 1:
		return "is " + quote(f.at(0))
	}
	var list []string
	for i := range min(f.n, maxShownValues) {
		list = append(list, quote(f.at(i)))
	}
	return "is [" + joinTruncated(list, f.n) + "]"
}

// joinTruncated joins the shown values of a list and says how many of its n values are
// not shown.
func joinTruncated(list []string, n int) string {
	text := strings.Join(list, ", ")
	if more := n - len(list); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// describeRequirement describes what an operator accepts.
func describeRequirement(op operator, values entries) string {
	list := make([]string, 0, min(len(values), maxShownValues))
	for _, v := range values[:min(len(values), maxShownValues)] {
		switch op.family {
		case familyNumeric, familyDate, familyIP:
			list = append(list, quoteIfNeeded(v.text))
		default:
			list = append(list, quote(v.text))
		}
	}
	one := joinTruncated(list, len(values))
	if len(values) > 1 {
		one = "one of " + one
	}
	var text string
	switch op.family {
	case familyString, familyBool:
		text = one
	case familyStringFold:
		text = one + ", ignoring case"
	case familyStringLike:
		text = "text matching " + one
	case familyNumeric:
		relations := [...]string{
			equal:          "equal to",
			less:           "less than",
			lessOrEqual:    "at most",
			greater:        "greater than",
			greaterOrEqual: "at least",
		}
		text = "a number " + relations[op.comparison] + " " + one
	case familyDate:
		relations := [...]string{
			equal:          "equal to",
			less:           "before",
			lessOrEqual:    "not after",
			greater:        "after",
			greaterOrEqual: "not before",
		}
		text = "a time " + relations[op.comparison] + " " + one
	case familyBinary:
		text = "text whose base64 encoding is " + one
	case familyIP:
		text = "an address in " + one
	case familyARN:
		text = "an ARN matching " + one
	}
	if op.negated {
		return "anything except " + text
	}
	return text
}

func describeNullRequirement(c *condition, values entries) string {
	switch c.bools {
	case [2]bool{false, true}:
		return "absent"
	case [2]bool{true, false}:
		return "present"
	case [2]bool{true, true}:
		return "absent or present"
	}
	return quote(values[0].text) + ", which is neither true nor false"
}

// expectedTypeIfInvalid returns the name of the expected type if v is not a valid value of it, and otherwise "". For
// addresses, a value in the policy may be a range, but a value in a request may not.
func (f operandType) expectedTypeIfInvalid(v string, inPolicy bool) string {
	ok, kind := true, ""
	switch f {
	case familyNumeric:
		_, ok = parseDecimal(v)
		kind = "a number"
	case familyDate:
		_, ok = parseInstant(v)
		kind = "a time"
	case familyBool:
		ok, kind = parseBool(v) >= 0, "a boolean"
	case familyBinary:
		if inPolicy {
			_, ok = parseBinary(v)
			kind = "base64"
		}
	case familyIP:
		if inPolicy {
			_, ok = parseCIDR(v)
			kind = "an address range"
		} else {
			_, ok = parseAddr(v)
			kind = "an address"
		}
	case familyARN:
		_, n := splitARN(v)
		ok, kind = n == arnParts, "an ARN with six parts"
	}
	if ok {
		return ""
	}
	return kind
}

// unmatchableValueHint returns a remark about the first of a condition's values that can't match anything, for
// example because a policy variable in it has no value.
func (x *explainer) unmatchableValueHint(op operator, values entries) string {
	for _, v := range values[:min(len(values), maxShownValues)] {
		variables := variableTokens(x.doc, op, v.text)
		for i := range variables {
			if _, ok := variables[i].resolve(x.req); !ok {
				return fmt.Sprintf("; ${%s} has no value, so %s matches nothing", quoteIfNeeded(variables[i].key.String()), quote(v.text))
			}
		}
		if len(variables) == 0 {
			if kind := op.family.expectedTypeIfInvalid(v.text, true); kind != "" {
				return fmt.Sprintf("; %s is not %s and matches nothing", quote(v.text), kind)
			}
			if op.family == familyString && strings.ContainsAny(v.text, "*?") {
				return "; * and ? are literal characters here, use StringLike for wildcards"
			}
		}
	}
	return ""
}

func variableTokens(d *Document, op operator, text string) []token {
	if !d.supportsVariables() || !op.family.takesVariables() {
		return nil
	}
	return variablesOf(text)
}

// describeElementTest builds the explanation of an Action or Resource test, in the form "is X; the policy requires
// Y". had is the request's value.
func describeElementTest(e *element, had string) string {
	list := make([]string, 0, maxShownValues)
	for _, v := range e.values[:min(len(e.values), maxShownValues)] {
		list = append(list, quoteIfNeeded(v.text))
	}
	want := joinTruncated(list, len(e.values))
	if len(e.values) > 1 {
		want = "one of " + want
	}
	if e.negated {
		want = "anything except " + want
	}
	return "is " + quoteIfNeeded(had) + "; the policy requires " + want
}

func (x *explainer) explainResourceMismatch(t *elementTest) string {
	e := t.element
	if t.holds || e.negated || len(e.values) != 1 {
		return ""
	}
	text := e.values[0].text
	short := isShortFormResource(text)
	pattern, n := splitARN(text)
	switch {
	case short:
	case x.doc.supportsVariables() && strings.Contains(strings.Join(pattern[:min(n, arnColon)], ":"), "${"):
		return "; a variable before the fifth colon matches nothing"
	case n < arnParts && !strings.HasSuffix(text, "*"):
		return "; an ARN with fewer than six parts matches nothing unless it ends in *"
	}
	if x.doc.supportsVariables() {
		for _, v := range variablesOf(text) {
			if _, ok := v.resolve(x.req); !ok {
				return fmt.Sprintf("; ${%s} has no value, so the pattern matches nothing", quoteIfNeeded(v.key.String()))
			}
		}
	}
	if short {
		return ""
	}
	had, _ := splitARN(string(x.req.Resource))
	for i, name := range [arnColon]string{"scheme", "partition", "service", "region", "account"} {
		if p := parsePattern(pattern[i], true, false); i < n && !p.match(had[i], nil) {
			return "; the " + name + " differs"
		}
	}
	if strings.HasPrefix(string(x.req.Resource), text+"/") {
		return "; write " + quoteIfNeeded(text+"/*") + " to match everything below it"
	}
	return ""
}

func coversWholeAPI(e *element) bool {
	return !e.negated && slices.ContainsFunc(e.values, func(v entry) bool {
		parts, n := splitARN(v.text)
		if v.text == "*" || n < arnParts {
			return true
		}
		_, rest, _ := strings.Cut(parts[arnColon], "/")
		return parts[arnColon] == "*" || rest == "*"
	})
}

func describePrincipalTest(s *statement, g principalMatch, p *Principal) string {
	set, who := &s.principal.compiled, "the caller is anonymous"
	if p != nil {
		who = "the caller is " + quoteIfNeeded(p.ARN)
	}
	entries := s.principal.entries()
	list := make([]string, 0, maxShownValues)
	for _, v := range entries[:min(len(entries), maxShownValues)] {
		list = append(list, quoteIfNeeded(v.text))
	}
	want := joinTruncated(list, len(entries))
	if len(entries) > 1 {
		want = "one of " + want
	}
	switch {
	case s.principal.negated && !s.deny:
		return who + "; the policy requires anyone except " + want
	case s.principal.negated && g == matchNone:
		return who + "; NotPrincipal lists it at every level, so it is exempt"
	case s.principal.negated:
		return who + "; " + set.explainNotExempt(p)
	case set.anyone:
		return "everyone"
	case g == matchNone:
		if len(entries) == 0 {
			want = "nobody"
		} else if !set.namesIdentities() && (p == nil || !p.isExternal()) {
			want += ", which never calls an API"
		}
		return who + "; the policy requires " + want
	case g == matchAccount:
		return who + "; the policy names its account " + quoteIfNeeded(p.Account) +
			", so the caller's own policies must also allow the call"
	case set.namesCallerARN(p) || p.isExternal():
		return who + "; the policy names it"
	}
	return who + "; the policy names its role " + quoteIfNeeded(p.RoleARN)
}

// explainNotExempt describes which of a caller's identities (its account, its role or the caller itself) is missing
// from the NotPrincipal of a Deny.
func (s *principalSet) explainNotExempt(p *Principal) string {
	switch {
	case p == nil:
		return "NotPrincipal never exempts anonymous callers"
	case p.isExternal():
		return "NotPrincipal does not list it"
	case !s.accounts.has(p.Account):
		return "NotPrincipal does not list its account " + quoteIfNeeded(p.Account)
	case p.Type == TypeAssumedRole && !s.namesRole(p):
		return "NotPrincipal does not list its role " + quoteIfNeeded(p.RoleARN)
	}
	return "NotPrincipal lists its account, but not the caller itself"
}

// quote returns a value of policy or request in quotation marks.
func quote(s string) string { return strconv.Quote(truncateForDisplay(s)) }

// quoteIfNeeded formats an ARN, a name or a number for use in a sentence. It normally returns s unquoted, but
// quotes it if it contains control characters or could be mistaken for part of the sentence.
func quoteIfNeeded(s string) string {
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c > '~' || c == '"' || c == ',' || c == ';' {
			return quote(s)
		}
	}
	if s == "" {
		return `""`
	}
	return truncateForDisplay(s)
}
