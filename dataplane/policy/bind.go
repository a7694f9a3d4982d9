package policy

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Known describes the values that all requests to a Program have in common, for example all requests that
// one listener accepts for one stage. Program.Bind uses these values to evaluate parts of the policy in
// advance. Empty fields and keys that were not set count as unknown. Bind does not modify a Known, so it
// can be used for several Programs.
type Known struct {
	// Action is the action of every request, such as execute-api:Invoke.
	Action string
	// Resource is a prefix of Request.Resource, for example
	// arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/.
	Resource string
	// Anonymous declares that no request has a Principal. All condition keys that describe the caller are
	// then known to be absent: the keys that Request.SetPrincipal sets, the caller's tags and its
	// organization paths.
	Anonymous bool

	// request stores the values of the condition keys that were declared with Set.
	request Request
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

// Contradiction returns how a request differs from the declared values, or an empty string if the request has all of
// them. A Program that is bound to k must only decide requests without a contradiction.
func (k *Known) Contradiction(r *Request) string {
	switch {
	case k.Action != "" && !strings.EqualFold(r.Action, k.Action):
		return fmt.Sprintf("its action is %q, not %q", r.Action, k.Action)
	case !strings.HasPrefix(string(r.Resource), k.Resource):
		return fmt.Sprintf("its resource %q does not begin with %q", r.Resource, k.Resource)
	case k.Anonymous && r.Principal != nil:
		return "it has a principal, so it is not anonymous"
	}
	b := binder{Known: *k}
	for _, name := range slices.Concat(keyNames[:], slices.Sorted(maps.Keys(r.Extra))) {
		ref := newKeyRef(name)
		if !b.knowsKey(&ref) {
			continue
		}
		got := r.lookup(&ref)
		want := b.request.lookup(&ref)
		if got.quoteValues() != want.quoteValues() {
			return fmt.Sprintf("its %s is %s, not %s", name, got.quoteValues(), want.quoteValues())
		}
	}
	return ""
}

// quoteValues returns the values in quotes, or the word absent.
func (f *contextValues) quoteValues() string {
	if f.n == 0 {
		return "absent"
	}
	quoted := make([]string, f.n)
	for i := range quoted {
		quoted[i] = strconv.Quote(f.at(i))
	}
	return strings.Join(quoted, ", ")
}

// truth is a three-valued result (yes, no or unknown) of a test on a request that is only partly known.
type truth uint8

const (
	unknown truth = iota
	no
	yes
)

// negateIf returns the opposite of t if negated is true, and t itself otherwise. An unknown result stays
// unknown.
func (t truth) negateIf(negated bool) truth {
	switch {
	case !negated || t == unknown:
		return t
	case t == yes:
		return no
	}
	return yes
}

// Bind partially evaluates the policy for requests that have the values declared in k, and returns a faster
// Program for those requests. It drops the tests that are always true for them, and the statements with a
// test that is never true. Often the decision is then constant (see Constant). The returned Program's
// decisions on any other request are meaningless.
func (p *Program) Bind(k *Known) *Program {
	if p == nil || p.constant {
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
		if ru := p.rules[i]; b.bindRule(&ru) {
			rules = append(rules, ru)
		}
	}
	return newProgram(p.doc, rules)
}

type binder struct {
	Known
	// These maps cache the results of bindARNHead and bindResources. Rules that pointed to the same ARN prefix
	// or resource set before Bind therefore still share one object afterward.
	heads     map[*arnHead]boundHead
	resources map[*resourceSet]boundSet

	// parts holds the parts of Known.Resource. The last part may be incomplete.
	parts [arnParts]string
	// completeParts is how many entries of parts are complete, rather than cut off where the known ARN prefix ends.
	completeParts int
	// provenHead is a placeholder pattern that skips the first five parts of a request's ARN without comparing
	// them. Bind substitutes it for every pattern that is known to match those parts. It is nil unless
	// Known.Resource contains all five parts.
	provenHead *arnHead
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
	b.parts, b.completeParts = parts, n-1
	if n == arnParts {
		text := b.Resource[:len(b.Resource)-len(parts[arnColon])]
		b.provenHead = &arnHead{exact: true, proven: true, text: text, parts: matchAllHeadParts}
	}
}

// bindRule simplifies a rule by removing the tests that every request described by b.Known passes. It returns
// false if the rule can't apply to any of those requests.
func (b *binder) bindRule(ru *rule) bool {
	if b.Anonymous && ru.principals != nil {
		if ru.matchPrincipal(nil) == matchNone {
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
		case !b.canEvaluate(c):
			left = append(left, *c)
		case !c.holds(&b.request):
			return false
		}
	}
	ru.conditions = left
	return true
}

// canEvaluate reports whether Bind can evaluate a condition in advance, because its key and all policy
// variables in its values are known.
func (b *binder) canEvaluate(c *condition) bool {
	if !b.knowsKey(&c.key) {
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

func (b *binder) knowsKey(k *keyRef) bool {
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
		if t := &p.tokens[i]; t.kind == tokenVar && !b.knowsKey(&t.key) {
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
			return boundSet{nil, t.negateIf(s.negated)}
		case unknown:
			left.patterns = append(left.patterns, p)
		}
	}
	if len(left.patterns) == 0 {
		return boundSet{nil, no.negateIf(s.negated)}
	}
	left.initFastPaths()
	return boundSet{left, unknown}
}

// bindResource specializes a resource pattern: it drops the parts that are known to match, and returns
// whether the pattern matches always, never or only sometimes.
func (b *binder) bindResource(p *resourcePattern) truth {
	switch {
	case p.never:
		return no
	case p.short:
		if b.completeParts > servicePart && b.parts[servicePart] != invokeService {
			return no
		}
		if _, rest, slash := strings.Cut(b.parts[arnColon], "/"); slash {
			return b.matchPathPrefix(&p.path, rest)
		}
		return unknown
	case p.head == nil:
		return yes
	}
	bound, ok := b.heads[p.head]
	if !ok {
		bound = b.bindARNHead(p.head)
		b.heads[p.head] = bound
	}
	p.head = bound.head
	switch bound.truth {
	case yes:
		return b.matchPathPrefix(&p.path, b.parts[arnColon])
	case no:
		return no
	}
	return unknown
}

// bindARNHead evaluates the first five parts of an ARN pattern against the known prefix of the requests' ARNs.
// If they match, it replaces them with b.provenHead, a placeholder that skips the comparison.
func (b *binder) bindARNHead(h *arnHead) boundHead {
	for i := range min(b.completeParts, arnColon) {
		if !h.parts[i].match(b.parts[i], nil) {
			return boundHead{h, no}
		}
	}
	if b.provenHead != nil {
		return boundHead{b.provenHead, yes}
	}
	return boundHead{h, unknown}
}

// matchPathPrefix matches the pattern for an ARN's path when only a prefix of the path, known, is available. It
// returns yes if every path with that prefix matches, no if none does, and unknown if it cannot tell.
func (b *binder) matchPathPrefix(p *pattern, known string) truth {
	lead := p.literalPrefix()
	n := min(len(lead), len(known))
	switch {
	case p.matchesEverything():
		return yes
	case lead[:n] != known[:n], p.exact && len(lead) < len(known):
		return no
	case p.prefixOnly && len(lead) <= len(known):
		return yes
	}
	return unknown
}
