package policy

import "math/bits"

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
	// onlyBatch and masksOnlyBatch select fast paths in Eval. onlyBatch is set if the policy has at most 64 rules, and points
	// to the single batch that holds them. masksOnlyBatch points to the same batch if none of its rules has to be
	// tested individually (see batch.masksOnly), and is nil otherwise.
	onlyBatch, masksOnlyBatch *ruleBatch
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
		if len(p.rules) <= batchSize {
			p.onlyBatch = &p.root.batches[0]
			if p.onlyBatch.masksOnly {
				p.masksOnlyBatch = p.onlyBatch
			}
		}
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
	b := p.masksOnlyBatch
	switch {
	case b != nil:
	case p.onlyBatch != nil:
		return p.onlyBatch.findBestMatch(r, invoke, ruleMatch{rank: noMatchRank}).decision()
	default:
		return p.root.findBestMatch(r, invoke, ruleMatch{rank: noMatchRank}).decision()
	}
	// Fast path: all conditions were precomputed as bit masks, with one bit per rule. Every rule whose bit
	// survives the masks applies, provided that the shared resource pattern matches.
	var alive uint64
	switch k := b.singleKey; {
	case k != nil && invoke && r.present&k.presentBit != 0:
		alive = b.invoke & (k.values.rulesWithValue(r.values[k.slot]) ^ k.flip)
	case b.singleNetwork != nil && invoke:
		alive = b.invoke & b.singleNetwork.satisfiedRules(r)
	default:
		alive = b.matchAction(r, invoke)
		if r.Principal == nil {
			alive &= b.anonymous
		} else if b.callers != nil {
			speaking, delegated := b.callers.matchCaller(r.Principal, b.rules)
			if delegated != 0 {
				return b.findBestMatch(r, invoke, ruleMatch{rank: noMatchRank}).decision()
			}
			alive &= speaking
		}
		alive = b.filterByConditions(r, alive)
	}
	if alive == 0 || !hasPrefix(unsafeString(r.Resource), b.arnPrefix) || b.resources != nil && !b.resources.match(r) {
		return Decision{Statement: -1}
	}
	ru := &b.rules[bits.TrailingZeros64(alive)]
	return Decision{Effect: ru.effect, Statement: int(ru.statement)}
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
