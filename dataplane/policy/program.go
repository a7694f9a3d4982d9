package policy

import (
	"math/bits"
	"slices"
)

// Program is a compiled policy. It is immutable and safe for concurrent use.
type Program struct {
	doc *Document
	// rules are the statements that can apply, Deny first, then Allow, both in the
	// order of the document. The fields below are derived from them.
	rules []rule
	// constant is true if every request gets the same decision.
	constant bool
	decision Decision
	root     ruleGroup
	// singleKey selects a fast path in Eval. It is set if the rules form one batch, and differ only in the strings or
	// addresses that they require of one condition key.
	singleKey *keyMask
	// needsMemo is true if evaluation requires a memo. Other policies save the time to clear one.
	needsMemo bool
	// namedLookups is the number of lookups of tags and extra keys that an evaluation can need.
	namedLookups int
}

// Effect is the decision of one policy.
type Effect uint8

const (
	// Silent means that no statement applies. The request is denied unless another
	// policy allows it.
	Silent Effect = iota
	Allow
	ExplicitDeny
)

// String returns silent, allow or explicit-deny.
func (e Effect) String() string {
	return [...]string{"silent", "allow", "explicit-deny"}[e]
}

// Decision is the result of evaluating one policy for a request.
type Decision struct {
	Effect Effect
	// Statement is the index of the deciding statement, or -1 if no statement applies. If several
	// statements would yield the same Effect and Delegated, it is the first of them in the document.
	Statement int
	// Delegated is true if the Allow names the caller's account, not the caller.
	// Within the API's account that is not enough: the caller's own policies must
	// allow as well, unless it is the root user.
	Delegated bool
}

// Compile compiles a policy that is attached to a resource. It fails only if a statement has neither
// Principal nor NotPrincipal. Invalid condition values and resources are not errors here. They never match
// a request, and Validate reports them.
func Compile(d *Document) (*Program, error) {
	for i := range d.statements {
		if s := &d.statements[i]; s.principal == nil {
			return nil, d.src.errorf(s.path, s.offset, missingPrincipal)
		}
	}
	return newProgram(d, compileStatements(d)), nil
}

const missingPrincipal = `Principal is missing; write "Principal": "*" for everyone`

// CompileIdentity compiles a policy that is attached to a caller: an identity
// policy, a permissions boundary or a session policy. It applies to that
// caller, so a statement with a Principal or NotPrincipal is an error.
func CompileIdentity(d *Document) (*Program, error) {
	for i := range d.statements {
		s := &d.statements[i]
		if p := s.principal; p != nil {
			return nil, d.src.errorf(s.path+"."+p.name, p.offset, unexpectedPrincipal, p.name)
		}
	}
	return newProgram(d, compileStatements(d)), nil
}

const unexpectedPrincipal = `a policy that is attached to a caller can't have %s: it applies to that caller`

// newProgram builds a Program from rules, which must be in the order of Program.rules.
func newProgram(d *Document, rules []rule) *Program {
	p := &Program{doc: d, rules: dropUnreachableRules(rules)}
	switch {
	case len(p.rules) == 0:
		p.constant, p.decision = true, Decision{Statement: -1}
	case p.rules[0].alwaysApplies():
		p.constant, p.decision = true, ruleMatch{ru: &p.rules[0]}.decision()
	default:
		p.root = newRuleGroup(p.rules)
		p.singleKey = p.root.singleKey()
		p.namedLookups = p.root.countNamedLookups()
		p.needsMemo = p.namedLookups > mapIterationCost || slices.ContainsFunc(p.rules, func(ru rule) bool { return ru.needsMemo() })
	}
	return p
}

// dropUnreachableRules truncates the list after the first rule that applies to every request. The first applicable
// rule decides, so the later rules could never take effect.
func dropUnreachableRules(rules []rule) []rule {
	for i := range rules {
		if rules[i].alwaysApplies() {
			return rules[:i+1]
		}
	}
	return rules
}

// Document returns the Document that the Program was compiled from.
func (p *Program) Document() *Document { return p.doc }

// Constant returns the decision that the Program gives to every request, and false
// if it depends on the request. A nil Program, which means no policy, is silent.
func (p *Program) Constant() (Decision, bool) {
	if p == nil {
		return Decision{Statement: -1}, true
	}
	return p.decision, p.constant
}

// Eval decides a request. It does not fail and does not allocate. A nil
// Program, which means no policy, is silent.
func (p *Program) Eval(r *Request) Decision {
	if p == nil {
		return Decision{Statement: -1}
	}
	if p.constant {
		return p.decision
	}
	invoke := isInvoke(r.Action)
	k := p.singleKey
	switch {
	case k != nil && invoke && r.present&k.directBit != 0:
	case p.needsMemo || r.present&(1<<KeyCurrentTime) != 0:
		return p.evalWithMemo(r, invoke)
	case len(p.rules) <= batchSize:
		return p.root.batches[0].findBestMatch(r, nil, invoke, ruleMatch{rank: noMatchRank}).decision()
	default:
		return p.root.findBestMatch(r, nil, invoke, ruleMatch{rank: noMatchRank}).decision()
	}
	var hits uint64
	if k.family == familyIP {
		hits = k.networks.rulesContaining(r.addrs[k.slot])
	} else {
		hits = k.strings.rulesWithValue(r.values[k.slot])
	}
	b := &p.root.batches[0]
	alive := b.invoke & (hits ^ k.flip)
	if alive == 0 || !hasPrefix(unsafeString(r.Resource), b.arnPrefix) {
		return Decision{Statement: -1}
	}
	ru := &b.rules[bits.TrailingZeros64(alive)]
	return Decision{Effect: ru.effect, Statement: int(ru.statement)}
}

func (p *Program) evalWithMemo(r *Request, invoke bool) Decision {
	m := memo{request: r}
	if p.namedLookups > mapIterationCost {
		m.findAbsentNames(p.namedLookups)
	}
	return p.root.findBestMatch(r, &m, invoke, ruleMatch{rank: noMatchRank}).decision()
}

// ruleMatch is the best applicable rule that an evaluation has found so far, together with its rank. The rule
// with the lowest rank decides. Rules normally rank in the order of Program.rules, but an Allow that names
// only the caller's account ranks after all other rules.
type ruleMatch struct {
	ru   *rule
	rank uint32
}

const (
	delegatedRank uint32 = 1 << 31
	noMatchRank   uint32 = 1<<32 - 1
)

// pickBetter compares the best match so far, f, with another applicable rule, ru, and returns the one that
// takes precedence. g says whether ru names the caller directly or only its account.
func (f ruleMatch) pickBetter(ru *rule, g principalMatch) ruleMatch {
	rank := ru.order
	if g == matchAccount && !ru.deny {
		rank += delegatedRank
	}
	if rank < f.rank {
		return ruleMatch{ru, rank}
	}
	return f
}

func (f ruleMatch) decision() Decision {
	if f.ru == nil {
		return Decision{Statement: -1}
	}
	return Decision{Effect: f.ru.effect, Statement: int(f.ru.statement), Delegated: f.rank >= delegatedRank}
}
