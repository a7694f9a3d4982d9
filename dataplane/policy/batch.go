package policy

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
)

// batchSize is how many rules a batch can hold: one for each bit of a word.
const batchSize = 64

// batch evaluates up to 64 rules together. Rule i is bit i of every mask. A single lookup of a key yields a
// mask of the rules whose conditions on that key are satisfied. These masks are ANDed, and only the
// remaining rules are tested one by one, for the conditions that no mask covers.
type batch struct {
	// rules holds copies of the rules, without the conditions that were moved into the bit masks below.
	rules []rule
	all   uint64
	// These masks mark the rules that apply to DefaultAction, and the rules that apply to anonymous
	// callers.
	invoke    uint64
	anonymous uint64
	// actions groups the rules by their Action element. It is consulted only if a request's action is not
	// DefaultAction.
	actions  []actionMask
	everyone uint64 // the rules that apply to all callers
	// callers finds the rules whose Principal matches a signed caller. It is nil if all rules apply to
	// every caller.
	callers  *principalMasks
	bools    []boolMask
	keys     []keyMask // cheapest first
	networks []networkMask
	// plain is true if all rules have the same resources and the masks cover all their conditions, so that
	// no rule has to be tested individually.
	plain bool
	// lone enables a fast path in Eval for a batch whose conditions all test one key. It points to keys[0]
	// if the batch has no other condition mask, is plain, and applies to all callers. Otherwise it is nil.
	lone *keyMask
	// text is the prefix that the request's ARN must have. It is set if all rules share one resource
	// pattern that is literal text followed by a star (see resourceSet.usual).
	text string
	// resources is the set that all rules share. If it is nil, heads or text is used instead.
	resources *resourceSet
	heads     []headMask
	// headed is a bit mask of the rules that are listed in heads. For these rules, once the head (the first
	// five ARN parts) matches, only the path remains to be matched.
	headed uint64
	paths  []pathMask
}

// actionMask holds the rules with the same action set.
type actionMask struct {
	set   *actionSet
	rules uint64
}

// headMask holds the rules whose resources have the same head, that is, the same first five ARN parts.
type headMask struct {
	head  *arnHead
	rules uint64
}

// newBatch builds a batch of at most batchSize rules. It moves conditions out of the rules and into the
// batch's bit masks where it can, so it works on a copy of the rules.
func newBatch(rules []rule) batch {
	b := batch{rules: slices.Clone(rules), all: ^uint64(0) >> (batchSize - len(rules))}
	for i := range b.rules {
		ru, bit := &b.rules[i], uint64(1)<<i
		if ru.actions == nil || ru.actions.invoke {
			b.invoke |= bit
		}
		if ru.actions != nil {
			b.addAction(ru.actions, bit)
		}
		if ru.speaksFor(nil) != grantNone {
			b.anonymous |= bit
		}
		all := ru.conditions
		ru.conditions = nil
		for j := range all {
			if !b.addKey(&all[j], bit) && !b.addBool(&all[j], bit) && !b.addNetworks(&all[j], bit) {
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
	slices.SortStableFunc(b.keys, func(x, y keyMask) int { return cmp.Compare(x.values.size(), y.values.size()) })
	for i := range b.networks {
		b.networks[i].arrange()
	}
	if r := b.resources; r != nil && r.usual && !r.negated {
		b.resources, b.text = nil, r.text
	}
	b.plain = !slices.ContainsFunc(b.rules, func(ru rule) bool { return ru.resources != nil || len(ru.conditions) > 0 })
	if b.plain && b.callers == nil && len(b.keys) == 1 && len(b.bools)+len(b.networks) == 0 {
		b.lone = &b.keys[0]
	}
	return b
}

func (b *batch) addAction(set *actionSet, bit uint64) {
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
func (b *batch) addResources() {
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
		if ru.resources == nil || !ru.resources.alike || ru.resources.negated {
			continue
		}
		b.headed |= bit
		ru.text = strings.TrimPrefix(ru.text, ru.resources.head.text)
		at := slices.IndexFunc(b.heads, func(h headMask) bool { return h.head == ru.resources.head })
		if at < 0 {
			at = len(b.heads)
			b.heads = append(b.heads, headMask{head: ru.resources.head})
		}
		b.heads[at].rules |= bit
	}
	b.paths = newPathMasks(b.rules, b.headed)
}

// acting returns a bit mask of the rules that match the request's action. invoke is true if that action is
// DefaultAction.
func (b *batch) acting(r *Request, invoke bool) uint64 {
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

// satisfied returns alive without the rules that fail a condition in b.bools, b.keys or b.networks. alive
// has one bit for each rule that may still apply. Keys that none of these rules tests are skipped.
func (b *batch) satisfied(r *Request, alive uint64) uint64 {
	for i := range b.bools {
		if m := &b.bools[i]; alive&m.asked != 0 {
			alive &= m.satisfied(r)
		}
	}
	for i := range b.keys {
		if k := &b.keys[i]; alive&k.asked != 0 {
			alive &= k.satisfied(r)
		}
	}
	for i := range b.networks {
		if n := &b.networks[i]; alive&n.asked != 0 {
			alive &= n.satisfied(r)
		}
	}
	return alive
}

// search returns the highest-ranking rule of the batch that applies to the request (see finding), or best
// if no rule outranks it.
func (b *batch) search(r *Request, invoke bool, best finding) finding {
	alive := b.acting(r, invoke)
	// path will hold the sixth part of the request's ARN. Every ARN prefix in b.heads that matches leaves
	// the same path.
	arn, path := view(r.Resource), ""
	if !strings.HasPrefix(arn, b.text) {
		return best
	}
	for i := range b.heads {
		if h := &b.heads[i]; alive&h.rules != 0 {
			if behind, ok := h.head.cut(arn); ok {
				path = behind
			} else {
				alive &^= h.rules
			}
		}
	}
	for i := range b.paths {
		alive &= b.paths[i].possible(path)
	}
	var delegated uint64
	switch {
	case r.Principal == nil:
		alive &= b.anonymous
	case alive&^b.everyone != 0:
		var speaking uint64
		speaking, delegated = b.callers.find(r.Principal, b.rules)
		alive &= speaking
	}
	if alive = b.satisfied(r, alive); alive == 0 || b.resources != nil && !b.resources.match(r) {
		return best
	}
	for ; alive != 0; alive &= alive - 1 {
		i := bits.TrailingZeros64(alive)
		ru := &b.rules[i]
		if ru.order >= best.rank {
			return best // later rules can't be better either
		}
		switch {
		case ru.resources == nil:
		case b.headed>>i&1 == 0:
			if !ru.resources.match(r) {
				continue
			}
		case ru.usual:
			if !strings.HasPrefix(path, ru.text) {
				continue
			}
		case !ru.resources.anyPath(path, r):
			continue
		}
		if len(ru.conditions) == 0 || ru.conditionsHold(r) {
			g := grantDirect
			if delegated>>i&1 != 0 {
				g = grantDelegate
			}
			best = best.better(ru, g)
		}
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
