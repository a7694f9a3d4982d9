package policy

// CompileNamed compiles only the Allow statements that name an individual caller by its ARN: a user, a role
// session or a federated user. Such an Allow is special in IAM, because it takes effect even if the
// caller's permissions boundary or session policy has no applicable statement (see Combination.Named). This
// rarely matters, so Eval does not report it.
//
// The returned Program's effect is Allow or Silent. Its Document is a copy of d without the other
// principals, such as roles, accounts and "*". Statements keep their indexes.
func CompileNamed(d *Document) (*Program, error) {
	part := *d
	part.statements = make([]statement, len(d.statements))
	for i := range d.statements {
		s := d.statements[i]
		if s.principal != nil {
			s.principal = s.principal.withOnlyIndividualCallers(s.deny)
		}
		part.statements[i] = s
	}
	return Compile(&part)
}

// withOnlyIndividualCallers returns a copy of the Principal element that keeps only the ARNs of individual callers: users, role
// sessions and federated users. For a Deny or a NotPrincipal, the copy is empty and matches nobody.
func (p *principals) withOnlyIndividualCallers(deny bool) *principals {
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
