package policy

import (
	"math/bits"
)

// principalMasks finds the rules that apply to an authenticated caller.
type principalMasks struct {
	// everyone is a bit mask of the rules that apply to any caller.
	everyone uint64
	// testedSingly is a bit mask of the rules whose principals contain a wildcard, and are tested one rule at a time.
	testedSingly uint64
	// negated marks the named rules that have NotPrincipal, and negatedDeny those of them that deny.
	negated, negatedDeny uint64
	// named is a bit mask of the rules whose Principal element lists specific callers. If there is only one
	// such rule, sole holds its principals. Otherwise exact, roles and accounts map each listed ARN, role
	// and account ID to a bit mask of the rules that list it.
	sole     *principalSet
	named    uint64
	exact    maskSet
	sessions bool
	roles    maskSet
	accounts maskSet
}

func newPrincipalMasks(rules []rule) *principalMasks {
	var m principalMasks
	for i := range rules {
		ru, bit := &rules[i], uint64(1)<<i
		switch {
		case ru.principals == nil || ru.principals.anyone && !ru.notPrincipal:
			m.everyone |= bit
		case ru.principals.anyone || ru.principals.anyFederated:
			m.testedSingly |= bit
		default:
			m.named |= bit
			m.sole = ru.principals
			m.negated = setOrClearBit(m.negated, bit, ru.notPrincipal)
			m.negatedDeny = setOrClearBit(m.negatedDeny, bit, ru.notPrincipal && ru.deny)
		}
	}
	if bits.OnesCount64(m.everyone) == len(rules) {
		return nil
	}
	if bits.OnesCount64(m.named) <= 1 {
		return &m
	}
	m.sole = nil
	var exact, roles, accounts []valueList
	for rest := m.named; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros64(rest)
		set, bit := rules[i].principals, uint64(1)<<i
		m.sessions = m.sessions || set.sessions
		exact = append(exact, valueList{&set.exact, bit})
		roles = append(roles, valueList{&set.roles, bit})
		accounts = append(accounts, valueList{&set.accounts, bit})
	}
	m.exact = newMaskSet(exact)
	m.roles = newMaskSet(roles)
	m.accounts = newMaskSet(accounts)
	return &m
}

// matchCaller returns two bit masks of rules. speaking marks the rules whose Principal matches the caller.
// delegated marks the subset that matches only because it names the caller's account.
func (m *principalMasks) matchCaller(p *Principal, rules []rule) (speaking, delegated uint64) {
	direct := m.everyone
	if m.sole != nil {
		switch m.sole.match(p) {
		case matchDirect:
			direct |= m.named
		case matchAccount:
			delegated = m.named
		}
	} else {
		if m.sessions || !p.isSession() {
			direct |= m.exact.rulesWithValue(p.ARN)
		}
		if p.RoleARN != "" {
			if p.RolePathUnknown {
				direct |= m.roles.rulesWithValue(p.RoleARN)
			} else {
				direct |= m.exact.rulesWithValue(p.RoleARN)
			}
		}
		delegated = m.accounts.rulesWithValue(p.Account) &^ direct
	}
	singly := m.testedSingly
	if m.negated != 0 {
		// An Allow applies if it lists the caller at no level. A Deny can exempt only a caller that it lists directly,
		// or the root user of a listed account.
		listed := direct | delegated
		mayExempt := direct
		if p.Type == TypeAccount || p.isExternal() {
			mayExempt = listed
		}
		singly |= m.negatedDeny & mayExempt
		direct = direct&^m.negated | m.negated&^listed | m.negatedDeny&^mayExempt
		delegated &^= m.negated
	}
	for rest := singly; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros64(rest)
		switch rules[i].matchPrincipal(p) {
		case matchDirect:
			direct |= 1 << i
		case matchAccount:
			delegated |= 1 << i
		}
	}
	return direct | delegated, delegated
}
