package policy

import "strings"

// Known is the argument of Program.Bind. It describes what all requests to a Program have in common, for
// example the requests that one listener accepts for one stage. Empty fields and keys that were not set are
// unknown. Bind does not modify a Known, so it can be used for several Programs.
type Known struct {
	// Action is the action of every request, such as execute-api:Invoke.
	Action string
	// Resource is a prefix of Request.Resource, for example
	// arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/.
	Resource string
	// Anonymous means that there is no Principal, and that all condition keys that
	// depend on one are absent: those that SetPrincipal sets, tags and
	// organisation paths.
	Anonymous bool

	request Request // holds the keys with a value
	// keys has bit k set if key k is known. A known key without a value in request is known to be absent.
	keys uint64
}

// Set declares that every request has this value for a key, as set by Request.Set.
func (k *Known) Set(key Key, value string) {
	k.keys |= 1 << key
	k.request.Set(key, value)
}

// SetAbsent declares that no request has a value for a key.
func (k *Known) SetAbsent(key Key) {
	k.keys |= 1 << key
	k.request.Unset(key)
}

// truth is the result of a test on partly known input.
type truth uint8

const (
	unknown truth = iota
	no
	yes
)

// not swaps no and yes if negated.
func (t truth) not(negated bool) truth {
	switch {
	case !negated || t == unknown:
		return t
	case t == yes:
		return no
	}
	return yes
}

// Bind returns a Program that gives the same decisions to all requests that
// agree with k, but is faster: it drops tests that always hold, and statements
// with a test that never holds. Often the decision is then constant (see
// Constant). Its decisions on requests that don't agree with k are meaningless.
func (p *Program) Bind(k *Known) *Program {
	if p == nil || p.settled {
		return p
	}
	b := binder{
		// Copy k, because looking up a key writes to the request's scratch space.
		Known:     *k,
		heads:     make(map[*arnHead]boundHead),
		resources: make(map[*resourceSet]boundSet),
	}
	b.splitResource()
	rules := make([]rule, 0, len(p.rules))
	for i := range p.rules {
		if ru := p.rules[i]; b.bind(&ru) {
			rules = append(rules, ru)
		}
	}
	return assemble(p.doc, rules)
}

type binder struct {
	Known
	// These maps cache the results of bindHead and bindResources, so that rules that shared an ARN prefix
	// or a resource set before Bind still share one afterward.
	heads     map[*arnHead]boundHead
	resources map[*resourceSet]boundSet

	// parts holds the parts of Known.Resource. The last part may be incomplete.
	parts [arnParts]string
	// whole is the number of complete parts.
	whole int
	// held replaces every pattern for the first five ARN parts that is known to match. It skips those parts
	// of a request's ARN without comparing them. It is nil unless Known.Resource contains all five parts.
	held *arnHead
}

type boundHead struct {
	head  *arnHead
	truth truth
}

type boundSet struct {
	set   *resourceSet
	truth truth
}

// splitResource determines which parts of the resource are known.
func (b *binder) splitResource() {
	parts, n := splitARN(b.Resource)
	b.parts, b.whole = parts, n-1
	if n == arnParts {
		text := b.Resource[:len(b.Resource)-len(parts[arnColon])]
		b.held = &arnHead{exact: true, held: true, text: text, parts: [arnColon]pattern{anything, anything, anything, anything, anything}}
	}
}

// bind removes the tests that always hold from a rule. It returns false if one
// never holds.
func (b *binder) bind(ru *rule) bool {
	if b.Anonymous && ru.principals != nil {
		if ru.speaksFor(nil) == grantNone {
			return false
		}
		ru.principals = nil
	}
	if b.Action != "" && ru.actions != nil {
		if !ru.actions.matchLower(strings.ToLower(b.Action)) {
			return false
		}
		ru.actions = nil
	}
	if ru.resources != nil {
		bound, ok := b.resources[ru.resources]
		if !ok {
			bound = b.bindResources(ru.resources)
			b.resources[ru.resources] = bound
		}
		if bound.truth == no {
			return false
		}
		ru.setResources(bound.set)
	}
	var left []condition
	for i := range ru.conditions {
		c := &ru.conditions[i]
		switch {
		case !b.settles(c):
			left = append(left, *c)
		case !c.holds(&b.request):
			return false
		}
	}
	ru.conditions = left
	return true
}

// settles reports whether Bind can evaluate a condition in advance, because its key and all policy
// variables in its values are known.
func (b *binder) settles(c *condition) bool {
	if !b.knows(&c.key) {
		return false
	}
	for i := range c.patterns {
		if !b.knowsVariables(&c.patterns[i]) {
			return false
		}
	}
	for i := range c.arns {
		for j := range c.arns[i] {
			if !b.knowsVariables(&c.arns[i][j]) {
				return false
			}
		}
	}
	return true
}

func (b *binder) knows(k *keyRef) bool {
	switch {
	case k.key < numKeys && b.keys&(1<<k.key) != 0:
		return true
	case !b.Anonymous:
		return false
	}
	switch k.key {
	case KeyPrincipalARN, KeyPrincipalAccount, KeyPrincipalOrgID, KeyPrincipalType, KeyUserID, KeyUsername,
		KeyPrincipalIsAWSService, KeyViaAWSService, keyTag, keyOrgPaths:
		return true
	}
	return false
}

func (b *binder) knowsVariables(p *pattern) bool {
	for i := range p.tokens {
		if t := &p.tokens[i]; t.kind == tokenVar && !b.knows(&t.key) {
			return false
		}
	}
	return true
}

// bindResources specializes a resource set. It returns the patterns that still have to be matched per
// request, or a nil set if the result is already known.
func (b *binder) bindResources(s *resourceSet) boundSet {
	left := &resourceSet{negated: s.negated}
	for i := range s.patterns {
		p := s.patterns[i]
		switch t := b.bindResource(&p); t {
		case yes:
			return boundSet{nil, t.not(s.negated)}
		case unknown:
			left.patterns = append(left.patterns, p)
		}
	}
	if len(left.patterns) == 0 {
		return boundSet{nil, no.not(s.negated)}
	}
	left.arrange()
	return boundSet{left, unknown}
}

// bindResource specializes a resource pattern: it drops the parts that are known to match, and returns
// whether the pattern matches always, never or only sometimes.
func (b *binder) bindResource(p *resourcePattern) truth {
	switch {
	case p.never:
		return no
	case p.short:
		if b.whole > servicePart && b.parts[servicePart] != invokeService {
			return no
		}
		if _, rest, slash := strings.Cut(b.parts[arnColon], "/"); slash {
			return b.path(&p.path, rest)
		}
		return unknown
	case p.head == nil:
		return yes
	}
	bound, ok := b.heads[p.head]
	if !ok {
		bound = b.bindHead(p.head)
		b.heads[p.head] = bound
	}
	p.head = bound.head
	switch bound.truth {
	case yes:
		return b.path(&p.path, b.parts[arnColon])
	case no:
		return no
	}
	return unknown
}

// bindHead specializes the first five parts of an ARN pattern. If they are known to match, it replaces them
// with b.held.
func (b *binder) bindHead(h *arnHead) boundHead {
	for i := range min(b.whole, arnColon) {
		if !h.parts[i].match(b.parts[i], nil) {
			return boundHead{h, no}
		}
	}
	if b.held != nil {
		return boundHead{b.held, yes}
	}
	return boundHead{h, unknown}
}

// path matches the pattern for an ARN's path when only a prefix of the path, known, is available. It
// returns yes if every path with that prefix matches, no if none does, and unknown if it cannot tell.
func (b *binder) path(p *pattern, known string) truth {
	lead := p.leading()
	n := min(len(lead), len(known))
	switch {
	case p.any():
		return yes
	case lead[:n] != known[:n], p.exact && len(lead) < len(known):
		return no
	case p.open && len(lead) <= len(known):
		return yes
	}
	return unknown
}
