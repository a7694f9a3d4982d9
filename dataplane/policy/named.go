package policy

// CompileNamed compiles only the Allow statements that name callers by their own ARNs: users, role sessions
// and federated users, not roles, accounts or everyone. Such an Allow takes effect even if no statement of
// the caller's permissions boundary or session policy applies (see Combination.Named). This rarely matters,
// so Eval does not report it.
//
// The Program's effect is Allow or Silent. Its Document is a copy of d without the other principals;
// statements keep their indexes.
func CompileNamed(d *Document) (*Program, error) {
	part := *d
	part.statements = make([]statement, len(d.statements))
	for i := range d.statements {
		s := d.statements[i]
		if s.principal != nil {
			s.principal = s.principal.named(s.deny)
		}
		part.statements[i] = s
	}
	return Compile(&part)
}

// named returns a copy of the Principal element that keeps only the ARNs of individual callers: users, role
// sessions and federated users. For a Deny or a NotPrincipal, the copy is empty and matches nobody.
func (p *principals) named(deny bool) *principals {
	out := &principals{name: "Principal", offset: p.offset}
	if deny || p.negated {
		return out
	}
	for _, t := range p.byType {
		if t.name != "AWS" {
			continue
		}
		var kept entries
		for _, v := range t.values {
			id, _ := parseIdentity(v.text)
			switch id.kind {
			case identityUser, identitySession, identityFederatedUser:
				kept = append(kept, v)
				out.compiled.add(v.text, id)
			}
		}
		if len(kept) > 0 {
			out.byType = append(out.byType, principalType{t.name, kept})
		}
	}
	return out
}
