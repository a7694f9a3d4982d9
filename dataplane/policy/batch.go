package policy

import (
	"math/bits"
	"slices"
)

const (
	// batchSize is the maximum number of rules in a batch. Each rule is represented by one bit of a uint64.
	batchSize = 64
	allRules  = ^uint64(0)
)

// ruleBatch evaluates up to 64 rules (compiled policy statements) together, using bit masks in which bit i stands for
// rule i. Looking up one part of the request, such as its resource or a condition key, yields the mask of the rules
// that accept this part. The rules that are in all masks apply.
type ruleBatch struct {
	rules []rule
	// These masks mark the rules that apply to DefaultAction, to anonymous callers, and to all callers.
	invoke    uint64
	anonymous uint64
	everyone  uint64
	// callers finds the rules whose Principal matches a signed caller. It is nil if all rules apply to
	// every caller.
	callers *principalMasks
	keys    []keyMask
	// arnPrefix replaces resources if all rules have the same resource of the form "text*".
	arnPrefix string
	// resources is nil if no rule needs more than arnPrefix.
	resources *elementMask
	// actions is consulted only if a request's action is not DefaultAction.
	actions elementMask
}

// newRuleBatch builds a batch of at most batchSize rules.
func newRuleBatch(rules []rule) ruleBatch {
	b := ruleBatch{rules: rules, everyone: allRules, callers: newPrincipalMasks(rules), keys: newKeyMasks(rules)}
	if b.callers != nil {
		b.everyone = b.callers.everyone
	}
	for i := range rules {
		ru, bit := &rules[i], uint64(1)<<i
		if ru.actions == nil || ru.actions.invoke {
			b.invoke |= bit
		}
		if ru.actions != nil {
			b.actions.add(&ru.actions.patternSet, ru.actions.negated, bit)
		}
		if ru.matchPrincipal(nil) != matchNone {
			b.anonymous |= bit
		}
	}
	b.actions.buildIndex()
	b.addResources()
	return b
}

func (b *ruleBatch) addResources() {
	first := &b.rules[0]
	shared := !slices.ContainsFunc(b.rules, func(ru rule) bool { return ru.resources != first.resources })
	if shared && (first.resources == nil || first.prefixOnly) {
		b.arnPrefix = first.arnPrefix
		return
	}
	b.resources = new(elementMask)
	for i := range b.rules {
		if set := b.rules[i].resources; set != nil {
			b.resources.add(&set.patternSet, set.negated, 1<<i)
		}
	}
	b.resources.buildIndex()
}

// findBestMatch returns the highest-ranking rule of the batch that applies to the request (see ruleMatch), or best
// if no rule outranks it. invoke is true if the request's action is DefaultAction.
func (b *ruleBatch) findBestMatch(r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	// alive marks the rules that may still apply.
	alive := b.invoke
	if !invoke {
		var buffer [maxAction]byte
		alive = b.actions.filter(toLowerASCII(r.Action, buffer[:]), nil, allRules>>(batchSize-len(b.rules)))
	}
	if r.Principal == nil {
		alive &= b.anonymous
	}
	for i := 0; i < len(b.keys) && alive != 0; i++ {
		k := &b.keys[i]
		direct := r.present&k.directBit != 0
		switch {
		case alive&k.tested == 0:
		case direct && k.family == familyString:
			alive &= k.strings.rulesWithValue(r.values[k.slot]) ^ k.flip
		case direct && k.family == familyIP:
			alive &= k.networks.rulesContaining(r.addrs[k.slot]) ^ k.flip
		case direct && r.values[k.slot] == "true":
			alive &= k.bools[1] ^ k.flip
		case m.lacks(k.key):
			alive &= k.absent
		default:
			alive &= k.satisfiedRules(r, m, alive)
		}
	}
	var delegated uint64
	if r.Principal != nil && alive&^b.everyone != 0 {
		var speaking uint64
		speaking, delegated = b.callers.matchCaller(r.Principal, b.rules)
		alive &= speaking
	}
	switch arn := unsafeString(r.Resource); {
	case alive == 0:
	case b.resources != nil:
		alive = b.filterByResource(arn, m, alive, delegated)
	case !hasPrefix(arn, b.arnPrefix):
		return best
	}
	// The rules are sorted by precedence, so only the first of each kind can decide.
	if direct := alive &^ delegated; direct != 0 {
		best = best.pickBetter(&b.rules[bits.TrailingZeros64(direct)], matchDirect)
	}
	if alive&delegated != 0 {
		best = best.pickBetter(&b.rules[bits.TrailingZeros64(alive&delegated)], matchAccount)
	}
	return best
}

// filterByResource returns the rules among alive that accept a resource. It may omit rules that cannot decide.
func (b *ruleBatch) filterByResource(arn string, m *memo, alive, delegated uint64) uint64 {
	// The first rule often covers a whole API or stage, and then decides without the index.
	first := alive & -alive
	if ru := &b.rules[bits.TrailingZeros64(first)]; (ru.resources == nil || ru.prefixOnly) && first&delegated == 0 {
		if hasPrefix(arn, ru.arnPrefix) {
			return first
		}
		alive &^= first
	}
	return b.resources.filter(arn, m, alive)
}

// findBestMatchInBatches is findBestMatch for consecutive batches.
func findBestMatchInBatches(batches []ruleBatch, r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	for i := 0; i < len(batches) && batches[i].rules[0].order < best.rank; i++ {
		best = batches[i].findBestMatch(r, m, invoke, best)
	}
	return best
}
