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
	// IsStage declares that Resource is always followed by a method, a slash and a path.
	IsStage bool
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
	case k.IsStage && !slices.Contains(r.Resource[len(k.Resource):], '/'):
		return fmt.Sprintf("its resource %q lacks a method or a path", r.Resource)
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
		resources: make(map[*resourceSet]boundSet),
	}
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
	// resources caches the results of bindResources, so that rules which shared a set before Bind still share one.
	resources map[*resourceSet]boundSet
}

type boundSet struct {
	set   *resourceSet
	truth truth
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
	var left []*condition
	for _, c := range ru.conditions {
		switch {
		case !b.canEvaluate(c):
			left = append(left, c)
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
	if p.head != nil && slices.ContainsFunc(p.head.parts, func(part arnHeadPart) bool { return !b.knowsVariables(&part.pattern) }) {
		return false
	}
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
	changed := false
	for i := range s.patterns {
		p := s.patterns[i]
		switch b.bindResource(&p) {
		case yes:
			return boundSet{nil, yes.negateIf(s.negated)}
		case no:
			changed = true
		case unknown:
			changed = changed || p.head != s.patterns[i].head
			left.add(p, p.source)
		}
	}
	switch {
	case len(left.patterns) == 0:
		return boundSet{nil, no.negateIf(s.negated)}
	case !changed:
		return boundSet{s, unknown}
	}
	left.buildIndex()
	return boundSet{left, unknown}
}

// bindResource returns whether a resource pattern matches always, never or only sometimes. If the known prefix of the
// requests' ARNs matches the pattern's head, it replaces the head with that literal text.
func (b *binder) bindResource(p *pattern) truth {
	known := b.Resource
	if p.head != nil {
		switch n := p.head.matchLength(known, nil); {
		case n >= 0:
			p.prefix = known[:n] + p.prefix
			p.head = nil
		case p.head.excludesPrefix(known):
			return no
		default:
			return unknown
		}
	}
	switch {
	case diverge(p.prefix, known), p.exact && len(p.prefix) < len(known):
		return no
	case p.prefixOnly && len(p.prefix) <= len(known):
		return yes
	case b.IsStage && p.matchesWholeStage(known):
		return yes
	}
	return unknown
}

// matchesWholeStage reports whether a pattern such as */*/* needs no more than a stage's prefix and the slash after the method.
func (p *pattern) matchesWholeStage(stage string) bool {
	rest, ok := strings.CutPrefix(stage, p.prefix)
	if !ok || p.exact || p.suffix != "" || p.tokens != nil {
		return false
	}
	for i, piece := range p.inner {
		if _, rest, ok = strings.Cut(rest, piece); !ok {
			return piece == "/" && i == len(p.inner)-1
		}
	}
	return true
}

// excludesPrefix reports whether it is certain that no ARN which begins with known matches a head without variables.
func (h *arnHead) excludesPrefix(known string) bool {
	rest, ok := strings.CutPrefix(known, h.prefix)
	for i := 0; ok && i < len(h.parts); i++ {
		var text string
		text, rest, ok = strings.Cut(rest, string(h.parts[i].delimiter))
		if ok && !h.parts[i].match(text, nil) {
			return true
		}
	}
	return diverge(h.prefix, known)
}

// diverge reports whether neither string is a prefix of the other.
func diverge(a, b string) bool {
	n := min(len(a), len(b))
	return a[:n] != b[:n]
}
