package policy

import (
	"slices"
	"strconv"
	"strings"
)

// rule is a compiled policy statement. It applies to a request that passes all its tests: principal,
// action, resource and conditions. The field for a test is nil if every request would pass it.
type rule struct {
	// order is the rule's position in Program.rules. The first rule that applies decides.
	order        uint32
	statement    int32
	effect       Effect
	deny         bool
	notPrincipal bool
	// prefixOnly is true if the rule's Resource is literal text followed by a star, so that it is enough to
	// check that the request's ARN begins with arnPrefix. It is never true for NotResource.
	prefixOnly bool
	// simple is true if an execute-api:Invoke request only needs its ARN checked against the prefix in
	// arnPrefix. It is set only for rules in an index (see rulesByValue), whose lookup has already checked their
	// condition.
	simple     bool
	arnPrefix  string
	principals *principalSet
	actions    *actionSet
	resources  *resourceSet
	// conditions is sorted so that the cheapest test comes first.
	conditions []*condition
}

func (ru *rule) alwaysApplies() bool {
	return ru.principals == nil && ru.actions == nil && ru.resources == nil && len(ru.conditions) == 0
}

func (ru *rule) needsMemo() bool {
	return ru.resources != nil && ru.resources.hasVariables || slices.ContainsFunc(ru.conditions, (*condition).needsMemo)
}

// compileStatements returns the rules of a document in the order of
// Program.rules. Equal elements share one set.
func compileStatements(d *Document) []rule {
	c := compiler{
		variables: d.supportsVariables(),
		actions:   make(map[string]*actionSet),
		resources: make(map[string]*resourceSet),
	}
	rules := make([]rule, 0, len(d.statements))
	for _, deny := range [...]bool{true, false} {
		for i := range d.statements {
			if d.statements[i].deny == deny {
				ru := c.compileRule(&d.statements[i])
				ru.order, ru.statement = uint32(len(rules)), int32(i)
				rules = append(rules, ru)
			}
		}
	}
	return rules
}

type compiler struct {
	variables bool
	scratch   []byte
	actions   map[string]*actionSet
	heads     map[string]*arnHead
	resources map[string]*resourceSet
}

func (c *compiler) compileRule(s *statement) rule {
	ru := rule{effect: Allow, deny: s.deny}
	if s.deny {
		ru.effect = ExplicitDeny
	}
	if p := s.principal; p != nil && (p.negated || !p.compiled.anyone) {
		ru.notPrincipal, ru.principals = p.negated, &p.compiled
	}
	if a := compileCached(c, c.actions, s.action, compileActions); a.negated || !a.matchesEverything() {
		ru.actions = a
	}
	if r := compileCached(c, c.resources, s.resource, c.compileResources); r.negated || !r.matchesEverything() {
		ru.setResources(r)
	}
	n := 0
	for i := range s.conditions {
		n += len(s.conditions[i].keys)
	}
	if n > 0 {
		ru.conditions = make([]*condition, 0, n)
	}
	for i := range s.conditions {
		b := &s.conditions[i]
		for j := range b.keys {
			ru.conditions = append(ru.conditions, c.compileCondition(b.op, &b.keys[j]))
		}
	}
	sortByCost(ru.conditions)
	return ru
}

// setResources sets the resources of a rule; nil means all resources.
func (ru *rule) setResources(s *resourceSet) {
	ru.resources = s
	ru.arnPrefix, ru.prefixOnly = s.onlyPrefix()
}

// compileCached compiles an Action or Resource element, and caches the result in made. Statements with identical
// elements therefore share one compiled value.
func compileCached[T any](c *compiler, made map[string]*T, e *element, compile func(*element) T) *T {
	key := append(c.scratch[:0], e.name...)
	for _, v := range e.values {
		key = append(strconv.AppendInt(append(key, ' '), int64(len(v.text)), 10), ':')
		key = append(key, v.text...)
	}
	c.scratch = key
	if have, ok := made[string(key)]; ok {
		return have
	}
	set := compile(e)
	made[string(key)] = &set
	return &set
}

// matchRequest evaluates all tests of a rule, cheap ones first. invoke is true if
// the request's action is DefaultAction.
func (ru *rule) matchRequest(r *Request, m *memo, invoke bool) principalMatch {
	g := ru.matchPrincipal(r.Principal)
	if g == matchNone || ru.actions != nil && !ru.actions.match(r, invoke) {
		return matchNone
	}
	tested := 0
	for tested < len(ru.conditions) && ru.conditions[tested].isCheap() {
		if !ru.conditions[tested].evaluate(r, m) {
			return matchNone
		}
		tested++
	}
	switch {
	case ru.prefixOnly:
		if !strings.HasPrefix(unsafeString(r.Resource), ru.arnPrefix) {
			return matchNone
		}
	case ru.resources != nil && ru.resources.matchAny(unsafeString(r.Resource), m) == ru.resources.negated:
		return matchNone
	}
	for ; tested < len(ru.conditions); tested++ {
		if !ru.conditions[tested].evaluate(r, m) {
			return matchNone
		}
	}
	return g
}

// matchPrincipal evaluates the Principal or NotPrincipal element.
func (ru *rule) matchPrincipal(p *Principal) principalMatch {
	switch {
	case ru.principals == nil:
		return matchDirect
	case !ru.notPrincipal:
		return ru.principals.match(p)
	case ru.deny && ru.principals.exempts(p):
		return matchNone
	case !ru.deny && ru.principals.match(p) != matchNone:
		// An Allow with NotPrincipal does not apply if it lists the caller, the caller's role or the
		// caller's account.
		return matchNone
	}
	return matchDirect
}

// maxAction exceeds the length of every action of AWS.
const maxAction = 128

// actionSet is an Action or NotAction element.
type actionSet struct {
	negated bool
	// patternSet holds the element's action patterns in lower case.
	patternSet
	// invoke is the precomputed result of matching execute-api:Invoke, the action of nearly every request.
	invoke bool
}

func compileActions(e *element) actionSet {
	s := actionSet{negated: e.negated}
	s.patterns = make([]pattern, 0, len(e.values))
	for _, v := range e.values {
		s.add(parsePattern(strings.ToLower(v.text), true, false), v.text)
	}
	s.buildIndex()
	s.invoke = s.matchLower(strings.ToLower(DefaultAction))
	return s
}

func (s *actionSet) match(r *Request, invoke bool) bool {
	if invoke {
		return s.invoke
	}
	var buffer [maxAction]byte
	return s.matchLower(toLowerASCII(r.Action, buffer[:]))
}

func (s *actionSet) matchLower(action string) bool { return s.matchAny(action, nil) != s.negated }

// toLowerASCII converts ASCII letters to lower case. It uses scratch instead of
// allocating, if that is long enough.
func toLowerASCII(s string, scratch []byte) string {
	upper := -1
	for i := range len(s) {
		if s[i] >= 'A' && s[i] <= 'Z' {
			upper = i
			break
		}
	}
	if upper < 0 {
		return s
	}
	if len(s) > len(scratch) {
		return strings.ToLower(s)
	}
	b := scratch[:copy(scratch, s)]
	for i := upper; i < len(b); i++ {
		if b[i] >= 'A' && b[i] <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return unsafeString(b)
}
