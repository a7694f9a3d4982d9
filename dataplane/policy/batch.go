package policy

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
)

// batchSize is the maximum number of rules in a batch. Each rule is represented by one bit of a uint64.
const batchSize = 64

// ruleBatch evaluates up to 64 rules (compiled policy statements) together, using bit masks in which bit i
// stands for rule i. Looking up one condition key yields the mask of the rules whose conditions on that key
// are satisfied. The masks of all keys are ANDed. Only the rules that remain are then tested one by one,
// for any conditions that the masks could not express.
type ruleBatch struct {
	// rules holds copies of the rules, without the conditions that were moved into the bit masks below.
	rules []rule
	all   uint64
	// These masks mark the rules that apply to DefaultAction, and the rules that apply to anonymous
	// callers.
	invoke    uint64
	anonymous uint64
	// actions groups the rules by their Action element. It is consulted only if a request's action is not
	// DefaultAction.
	actions []actionMask
	// everyone is a bit mask of the rules that apply to all callers.
	everyone uint64
	// callers finds the rules whose Principal matches a signed caller. It is nil if all rules apply to
	// every caller.
	callers *principalMasks
	bools   []boolMask
	// keys holds the precomputed bit masks for each condition key, with the cheapest lookup first.
	keys     []keyMask
	networks []networkMask
	// masksOnly is true if no rule has to be tested individually. That is the case if all rules have the same
	// resources, and all their conditions were converted to the batch's bit masks.
	masksOnly bool
	// singleKey enables a fast path in Eval for rules that differ only in the values they require of one
	// condition key. It points to keys[0] if the rules test no other key, apply to all callers, and need no
	// individual tests (see masksOnly). Otherwise it is nil.
	singleKey *keyMask
	// singleNetwork is like singleKey, for rules that differ only in the address ranges that they require.
	singleNetwork *networkMask
	// arnPrefix is the prefix that the request's ARN must have. It is set if all rules share one resource
	// pattern that is literal text followed by a star (see resourceSet.prefixOnly), or else if they share one
	// head without wildcards.
	arnPrefix string
	// resources is the Resource element that all rules of the batch share. If it is nil, the request's ARN
	// is checked against the field heads or the field arnPrefix instead.
	resources *resourceSet
	heads     []headMask
	// headChecked is a bit mask of the rules whose first five ARN parts (arn:partition:service:region:account)
	// are checked through heads or arnPrefix. For these rules, only the rest of the ARN has to be matched
	// individually.
	headChecked uint64
	paths       []pathByteFilter
}

// actionMask pairs an Action element with a bit mask of the rules that have that element.
type actionMask struct {
	set   *actionSet
	rules uint64
}

// headMask holds the rules whose resources have the same head, that is, the same first five ARN parts.
type headMask struct {
	head  *arnHead
	rules uint64
}

// newRuleBatch builds a batch of at most batchSize rules. It moves conditions out of the rules and into the
// batch's bit masks where it can, so it works on a copy of the rules.
func newRuleBatch(rules []rule) ruleBatch {
	b := ruleBatch{rules: slices.Clone(rules), all: ^uint64(0) >> (batchSize - len(rules))}
	for i := range b.rules {
		ru, bit := &b.rules[i], uint64(1)<<i
		if ru.actions == nil || ru.actions.invoke {
			b.invoke |= bit
		}
		if ru.actions != nil {
			b.addAction(ru.actions, bit)
		}
		if ru.matchPrincipal(nil) != matchNone {
			b.anonymous |= bit
		}
		all := ru.conditions
		ru.conditions = nil
		for j := range all {
			if !b.tryAddKeyCondition(&all[j], bit) && !b.tryAddBoolCondition(&all[j], bit) && !b.tryAddIPCondition(&all[j], bit) {
				ru.conditions = append(ru.conditions, all[j])
			}
		}
	}
	b.everyone, b.callers = b.all, newPrincipalMasks(b.rules)
	if b.callers != nil {
		b.everyone = b.callers.everyone
	}
	b.addResources()
	for i := range b.keys {
		b.keys[i].values, b.keys[i].lists = newMaskSet(b.keys[i].lists), nil
	}
	slices.SortStableFunc(b.keys, func(x, y keyMask) int { return cmp.Compare(x.values.len(), y.values.len()) })
	for i := range b.networks {
		b.networks[i].buildLookup()
	}
	if r := b.resources; r != nil && r.prefixOnly && !r.negated {
		b.resources, b.arnPrefix = nil, r.arnPrefix
	}
	b.masksOnly = !slices.ContainsFunc(b.rules, func(ru rule) bool { return ru.resources != nil || len(ru.conditions) > 0 })
	if b.masksOnly && b.callers == nil && len(b.keys)+len(b.bools)+len(b.networks) == 1 {
		switch {
		case len(b.keys) == 1:
			b.singleKey = &b.keys[0]
		case len(b.networks) == 1:
			b.singleNetwork = &b.networks[0]
		}
	}
	return b
}

func (b *ruleBatch) addAction(set *actionSet, bit uint64) {
	for i := range b.actions {
		if b.actions[i].set == set {
			b.actions[i].rules |= bit
			return
		}
	}
	b.actions = append(b.actions, actionMask{set, bit})
}

// addResources moves resource tests from the rules to the batch, so that they run once per request. If all
// rules have the same resources, it moves the whole test. Otherwise it groups the rules by the first five
// parts of their ARNs, and builds filters for the paths.
func (b *ruleBatch) addResources() {
	first := b.rules[0].resources
	if !slices.ContainsFunc(b.rules, func(ru rule) bool { return ru.resources != first }) {
		b.resources = first
		for i := range b.rules {
			b.rules[i].resources = nil
		}
		return
	}
	for i := range b.rules {
		ru, bit := &b.rules[i], uint64(1)<<i
		if ru.resources == nil || !ru.resources.sameHead || ru.resources.negated {
			continue
		}
		b.headChecked |= bit
		ru.arnPrefix = strings.TrimPrefix(ru.arnPrefix, ru.resources.head.text)
		at := slices.IndexFunc(b.heads, func(h headMask) bool { return h.head == ru.resources.head })
		if at < 0 {
			at = len(b.heads)
			b.heads = append(b.heads, headMask{head: ru.resources.head})
		}
		b.heads[at].rules |= bit
	}
	if len(b.heads) == 1 && b.headChecked == b.all && b.heads[0].head.exact && !b.heads[0].head.proven {
		b.arnPrefix = b.heads[0].head.text
		b.heads = nil
	}
	b.paths = newPathByteFilters(b.rules, b.headChecked)
}

// matchAction returns a bit mask of the rules that match the request's action. invoke is true if that action is
// DefaultAction.
func (b *ruleBatch) matchAction(r *Request, invoke bool) uint64 {
	if invoke {
		return b.invoke
	}
	alive := b.all
	for i := range b.actions {
		if !b.actions[i].set.match(r, false) {
			alive &^= b.actions[i].rules
		}
	}
	return alive
}

// filterByConditions tests the request's condition keys against the batch's precomputed bit masks. alive has one bit
// set for each rule that may still apply. The result is alive with the bits cleared for the rules that fail
// a condition. Keys that none of the alive rules tests are skipped.
func (b *ruleBatch) filterByConditions(r *Request, alive uint64) uint64 {
	for i := range b.bools {
		m := &b.bools[i]
		switch {
		case alive&m.tested == 0:
		case r.present&m.presentBit != 0 && r.values[m.slot] == "true":
			alive &= m.values[1] ^ m.flip
		default:
			alive &= m.satisfiedRules(r)
		}
	}
	for i := range b.keys {
		k := &b.keys[i]
		switch {
		case alive&k.tested == 0:
		case r.present&k.presentBit != 0:
			alive &= k.values.rulesWithValue(r.values[k.slot]) ^ k.flip
		default:
			alive &= k.satisfiedRulesSlow(r)
		}
	}
	for i := range b.networks {
		if n := &b.networks[i]; alive&n.tested != 0 {
			alive &= n.satisfiedRules(r)
		}
	}
	return alive
}

// findBestMatch returns the highest-ranking rule of the batch that applies to the request (see ruleMatch), or best
// if no rule outranks it.
func (b *ruleBatch) findBestMatch(r *Request, invoke bool, best ruleMatch) ruleMatch {
	alive := b.matchAction(r, invoke)
	arn := unsafeString(r.Resource)
	if !hasPrefix(arn, b.arnPrefix) {
		return best
	}
	// path is the part of the request's ARN after the fifth colon. Unless b.arnPrefix is the head, path is filled in when one
	// of b.heads matches, and is the same whichever head that is.
	path := arn[len(b.arnPrefix):]
	for i := range b.heads {
		if h := &b.heads[i]; alive&h.rules != 0 {
			if behind, ok := h.head.matchAndCut(arn); ok {
				path = behind
			} else {
				alive &^= h.rules
			}
		}
	}
	for i := range b.paths {
		alive &= b.paths[i].candidateRules(path)
	}
	var delegated uint64
	switch {
	case r.Principal == nil:
		alive &= b.anonymous
	case alive&^b.everyone != 0:
		var speaking uint64
		speaking, delegated = b.callers.matchCaller(r.Principal, b.rules)
		alive &= speaking
	}
	if alive = b.filterByConditions(r, alive); alive == 0 || b.resources != nil && !b.resources.match(r) {
		return best
	}
	for ; alive != 0; alive &= alive - 1 {
		i := bits.TrailingZeros64(alive)
		ru := &b.rules[i]
		if ru.order >= best.rank {
			// The rules are sorted by precedence, so no later rule can beat the best match either.
			return best
		}
		switch {
		case ru.resources == nil:
		case b.headChecked>>i&1 == 0:
			if !ru.resources.match(r) {
				continue
			}
		case ru.prefixOnly:
			if !hasPrefix(path, ru.arnPrefix) {
				continue
			}
		case !ru.resources.matchPath(path, r):
			continue
		}
		if len(ru.conditions) > 0 && !ru.conditionsHold(r) {
			continue
		}
		if delegated>>i&1 == 0 {
			return ruleMatch{ru, ru.order}
		}
		best = best.pickBetter(ru, matchAccount)
	}
	return best
}

func (ru *rule) conditionsHold(r *Request) bool {
	for i := range ru.conditions {
		if !ru.conditions[i].holds(r) {
			return false
		}
	}
	return true
}
