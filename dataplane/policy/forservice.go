package policy

import "slices"

// CompileForService compiles a trust policy for the requests of one AWS service, such as
// cloudformation.amazonaws.com. Statements that name the service apply to every request, and statements
// that name only other principals apply to none, so requests need no Principal.
func CompileForService(d *Document, service string) (*Program, error) {
	part := *d
	part.statements = slices.Clone(d.statements)
	for i := range part.statements {
		s := &part.statements[i]
		if s.principal == nil {
			continue
		}
		applies := s.principal.namesService(service) != s.principal.negated
		s.principal = &principals{
			name:     "Principal",
			offset:   s.principal.offset,
			anyone:   applies,
			compiled: principalSet{anyone: applies},
		}
	}
	return Compile(&part)
}

// namesService reports whether the element lists a service principal, or everyone.
func (p *principals) namesService(service string) bool {
	for _, t := range p.byType {
		for _, v := range t.values {
			if t.name == "Service" && v.text == service {
				return true
			}
		}
	}
	return p.compiled.anyone
}
