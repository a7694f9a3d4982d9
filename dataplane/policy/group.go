package policy

import "slices"

// ruleGroup evaluates any number of rules. Up to 64 rules are evaluated together as a single batch. In a larger
// group, each rule that requires a condition key to have one of several exact values is indexed under those
// values. A request is then tested only against the rules indexed under its own values, and against batches
// of the rules that could not be indexed.
type ruleGroup struct {
	batches   []ruleBatch
	index     []keyIndex
	callers   *callerIndex
	onlyIndex *keyIndex
}

// keyIndex is an index for large policies: it maps each value of one condition key, such as a VPC endpoint
// ID, to the rules that require that value.
type keyIndex struct {
	key keyRef
	// presentBit and slot allow the key's value to be read directly from a Request. presentBit is the key's bit
	// in Request.present, and slot is its index in Request.values. presentBit is 0 if the value is not stored
	// as text in that array.
	presentBit uint64
	slot       Key
	rulesByValue
}

// callerIndex is an index of rules by the principals that they name. Its fields correspond to those of
// principalSet.
type callerIndex struct {
	exact, roles, accounts rulesByValue
}

// rulesByValue maps a value of a condition key, or a principal's name, to the rules that require it. A rule that
// is indexed by a condition is stored without that condition, because the lookup has already checked it.
type rulesByValue struct {
	// one is a fast path for the most common kind of index entry: a value that is required by a single
	// rule, where that rule only has a prefix of the resource ARN left to check. The prefix is stored in
	// the map entry itself.
	one map[string]prefixRule
	// few maps a value to the rules that require it, which are tested in order. If a value has more than
	// fewRules rules, its list here is empty, and the field many holds the rules in batches instead.
	few  map[string][]rule
	many map[string][]ruleBatch
}

// prefixRule is an index entry for a rule whose only remaining test is a prefix of the resource ARN. It
// duplicates two fields of the rule, so that a search need not follow the pointer to compare them.
type prefixRule struct {
	// arnPrefix is the prefix that the request's ARN must have. It is a copy of ru.arnPrefix.
	arnPrefix string
	// order is the rule's position in evaluation order. It is a copy of ru.order.
	order uint32
	ru    *rule
}

const fewRules = 8

func newRuleGroup(rules []rule) ruleGroup {
	if len(rules) <= batchSize {
		return ruleGroup{batches: []ruleBatch{newRuleBatch(rules)}}
	}
	var g ruleGroup
	c := newIndexBuilder(rules)
	g.batches = newRuleBatches(c.unindexed)
	for i := range c.keys {
		k := &c.keys[i]
		if len(k.byValue) > 0 {
			g.index = append(g.index, keyIndex{
				key:          k.key,
				presentBit:   k.key.presentBit(),
				slot:         k.key.key,
				rulesByValue: newRulesByValue(k.byValue),
			})
		}
	}
	if len(c.exact)+len(c.roles)+len(c.accounts) > 0 {
		g.callers = &callerIndex{exact: newRulesByValue(c.exact), roles: newRulesByValue(c.roles), accounts: newRulesByValue(c.accounts)}
	}
	if len(g.index) == 1 && len(g.batches) == 0 && g.callers == nil {
		g.onlyIndex = &g.index[0]
	}
	return g
}

// singleKey returns the value of Program.singleKey.
func (g *ruleGroup) singleKey() *keyMask {
	if len(g.batches) != 1 || len(g.index) > 0 || g.callers != nil {
		return nil
	}
	b := &g.batches[0]
	if b.callers != nil || b.resources != nil || len(b.keys) != 1 || b.keys[0].family == familyBool {
		return nil
	}
	return &b.keys[0]
}

func (g *ruleGroup) countNamedLookups() (n int) {
	for i := range g.index {
		if g.index[i].key.isNamed() {
			n++
		}
	}
	for i := range g.batches {
		for j := range g.batches[i].keys {
			if g.batches[i].keys[j].key.isNamed() {
				n++
			}
		}
	}
	return n
}

func newRuleBatches(rules []rule) []ruleBatch {
	var out []ruleBatch
	for part := range slices.Chunk(rules, batchSize) {
		out = append(out, newRuleBatch(part))
	}
	return out
}

func newRulesByValue(byValue map[string][]rule) rulesByValue {
	var f rulesByValue
	for v, rules := range byValue {
		for i := range rules {
			ru := &rules[i]
			ru.simple = ru.prefixOnly && ru.principals == nil && len(ru.conditions) == 0 && (ru.actions == nil || ru.actions.invoke)
		}
		switch {
		case len(rules) == 1 && rules[0].simple:
			// Store the map key and the rule's ARN prefix in one allocation. A request reads one right
			// after the other, so in a large index this saves a CPU cache miss.
			both := v + rules[0].arnPrefix
			putInMap(&f.one, both[:len(v)], prefixRule{both[len(v):], rules[0].order, &rules[0]})
		case len(rules) <= fewRules:
			putInMap(&f.few, v, rules)
		default:
			putInMap(&f.few, v, nil)
			putInMap(&f.many, v, newRuleBatches(rules))
		}
	}
	return f
}

// putInMap adds an entry to a map, which it creates if necessary.
func putInMap[V any](m *map[string]V, key string, v V) {
	if *m == nil {
		*m = make(map[string]V)
	}
	(*m)[key] = v
}

// indexBuilder is the builder for the indexes of a large policy. It sorts the rules by the condition value or
// the principal that each rule requires.
type indexBuilder struct {
	keys                   []indexBuilderKey
	exact, roles, accounts map[string][]rule
	// unindexed holds the rules that have no condition or principal by which to index them.
	unindexed []rule
}

type indexBuilderKey struct {
	key keyRef
	// ruleCounts counts, for each value of the key, the rules that list that value.
	ruleCounts map[string]int
	byValue    map[string][]rule
}

// newIndexBuilder indexes each rule by its most selective condition key, that is, the key whose listed values it
// shares with the fewest other rules. A rule is copied once for each of those values, so there are at most
// as many copies as the document has values. To preserve that bound, the index has only one level.
func newIndexBuilder(rules []rule) *indexBuilder {
	c := &indexBuilder{exact: make(map[string][]rule), roles: make(map[string][]rule), accounts: make(map[string][]rule)}
	// named counts, for each principal, the rules that name it.
	named := make(map[string]int)
	byName := make(map[string]int)
	for i := range rules {
		for j := range rules[i].conditions {
			cond := rules[i].conditions[j]
			if !cond.isIndexable() {
				continue
			}
			at, ok := byName[cond.key.name]
			if !ok {
				at = len(c.keys)
				byName[cond.key.name] = at
				c.keys = append(c.keys, indexBuilderKey{key: cond.key, ruleCounts: make(map[string]int), byValue: make(map[string][]rule)})
			}
			for v := range cond.strings.all() {
				c.keys[at].ruleCounts[v]++
			}
		}
		for name := range rules[i].principalNames() {
			named[name]++
		}
	}
	for i := range rules {
		ru := &rules[i]
		best := -1
		bestKey := -1
		bestCost := len(rules)
		for j := range ru.conditions {
			cond := ru.conditions[j]
			if !cond.isIndexable() {
				continue
			}
			at, cost := byName[cond.key.name], 0
			for v := range cond.strings.all() {
				cost = max(cost, c.keys[at].ruleCounts[v])
			}
			if cost < bestCost {
				best = j
				bestKey = at
				bestCost = cost
			}
		}
		callerCost := 0
		for name := range ru.principalNames() {
			callerCost = max(callerCost, named[name])
		}
		switch {
		case callerCost > 0 && callerCost < bestCost:
			c.indexByCaller(ru)
		case best >= 0:
			cond := ru.conditions[best]
			filed := *ru
			filed.conditions = nil
			if len(ru.conditions) > 1 {
				filed.conditions = slices.Delete(slices.Clone(ru.conditions), best, best+1)
			}
			for v := range cond.strings.all() {
				c.keys[bestKey].byValue[v] = append(c.keys[bestKey].byValue[v], filed)
			}
		default:
			c.unindexed = append(c.unindexed, *ru)
		}
	}
	return c
}

// isIndexable reports whether a rule can be indexed by this condition, which is so if the condition holds only
// when the key has one of the listed values.
func (c *condition) isIndexable() bool {
	return c.comparesOnlyStrings() && c.op.set == noSet && !c.op.negated && !c.op.ifExists
}

// principalNames yields the names in a Principal element; none for NotPrincipal or a wildcard.
func (ru *rule) principalNames() func(yield func(string) bool) {
	return func(yield func(string) bool) {
		if ru.principals == nil || ru.notPrincipal || ru.principals.anyone || ru.principals.anyFederated {
			return
		}
		for _, set := range [...]*stringSet{&ru.principals.exact, &ru.principals.roles, &ru.principals.accounts} {
			for name := range set.all() {
				if !yield(name) {
					return
				}
			}
		}
	}
}

// indexByCaller indexes a rule under each principal that it names. The rule keeps its principal test,
// because the lookup alone does not tell how the caller matched. A rule that names the caller grants access
// directly, but a rule that names only the caller's account also needs an Allow from the caller's own
// policies.
func (c *indexBuilder) indexByCaller(ru *rule) {
	for name := range ru.principals.exact.all() {
		c.exact[name] = append(c.exact[name], *ru)
	}
	for name := range ru.principals.roles.all() {
		c.roles[name] = append(c.roles[name], *ru)
	}
	for name := range ru.principals.accounts.all() {
		c.accounts[name] = append(c.accounts[name], *ru)
	}
}

// findBestMatch returns the highest-ranking rule of the group that applies to the request (see ruleMatch), or best
// if no rule outranks it.
func (g *ruleGroup) findBestMatch(r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	if g.onlyIndex != nil && r.present&g.onlyIndex.presentBit != 0 {
		return g.onlyIndex.findBestMatchForValue(r.values[g.onlyIndex.slot], r, m, invoke, best)
	}
	best = findBestMatchInBatches(g.batches, r, m, invoke, best)
	for i := range g.index {
		if index := &g.index[i]; !m.lacks(&index.key) {
			best = index.findBestMatch(r, m, invoke, best)
		}
	}
	if r.Principal != nil && g.callers != nil {
		best = g.callers.findBestMatch(r, m, invoke, best)
	}
	return best
}

func (f *keyIndex) findBestMatch(r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	if r.present&f.presentBit != 0 {
		return f.findBestMatchForValue(r.values[f.slot], r, m, invoke, best)
	}
	values := r.lookup(&f.key)
	for i := range values.n {
		best = f.findBestMatchForValue(values.at(i), r, m, invoke, best)
	}
	return best
}

func (c *callerIndex) findBestMatch(r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	p := r.Principal
	best = c.exact.findBestMatchForValue(p.ARN, r, m, invoke, best)
	best = c.accounts.findBestMatchForValue(p.Account, r, m, invoke, best)
	if p.RoleARN != "" {
		best = c.exact.findBestMatchForValue(p.RoleARN, r, m, invoke, best)
		best = c.roles.findBestMatchForValue(p.RoleARN, r, m, invoke, best)
	}
	return best
}

func (f *rulesByValue) findBestMatchForValue(value string, r *Request, m *memo, invoke bool, best ruleMatch) ruleMatch {
	if l, ok := f.one[value]; ok {
		switch {
		case l.order >= best.rank:
		case !invoke:
			if g := l.ru.matchRequest(r, m, invoke); g != matchNone {
				return best.pickBetter(l.ru, g)
			}
		case hasPrefix(unsafeString(r.Resource), l.arnPrefix):
			return ruleMatch{l.ru, l.order}
		}
		return best
	}
	if len(f.few) == 0 {
		return best
	}
	rules, ok := f.few[value]
	for i := range rules {
		ru := &rules[i]
		if ru.order >= best.rank {
			// The rules are sorted by precedence, so no later rule can beat the best match either.
			return best
		}
		if g := ru.matchRequest(r, m, invoke); g != matchNone {
			best = best.pickBetter(ru, g)
		}
	}
	if ok && len(rules) == 0 {
		return findBestMatchInBatches(f.many[value], r, m, invoke, best)
	}
	return best
}
