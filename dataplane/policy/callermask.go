package policy

import (
	"math/bits"
)

// principalMasks finds the rules that apply to an authenticated caller.
type principalMasks struct {
	// everyone is a bit mask of the rules that apply to any caller.
	everyone uint64
	// excepts is a bit mask of the rules with NotPrincipal or {"Federated": "*"}. Their principals are
	// tested one rule at a time.
	excepts uint64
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
		case ru.principals == nil || ru.principals.anyone && !ru.notPerson:
			m.everyone |= bit
		case ru.notPerson || ru.principals.anyFederated:
			m.excepts |= bit
		default:
			m.named |= bit
			m.sole = ru.principals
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

// find returns two bit masks of rules. speaking marks the rules whose Principal matches the caller.
// delegated marks the subset that matches only because it names the caller's account.
func (m *principalMasks) find(p *Principal, rules []rule) (speaking, delegated uint64) {
	direct := m.everyone
	if m.sole != nil {
		switch m.sole.match(p) {
		case grantDirect:
			direct |= m.named
		case grantDelegate:
			delegated = m.named
		}
	} else {
		if m.sessions || !p.isSession() {
			direct |= m.exact.hits(p.ARN)
		}
		if p.RoleARN != "" {
			if p.RolePathUnknown {
				direct |= m.roles.hits(p.RoleARN)
			} else {
				direct |= m.exact.hits(p.RoleARN)
			}
		}
		delegated = m.accounts.hits(p.Account) &^ direct
	}
	for rest := m.excepts; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros64(rest)
		switch rules[i].speaksFor(p) {
		case grantDirect:
			direct |= 1 << i
		case grantDelegate:
			delegated |= 1 << i
		}
	}
	return direct | delegated, delegated
}
