package diff

import (
	"slices"
	"strconv"
)

type formulaKind uint8

const (
	isTrue formulaKind = iota
	isFalse
	isDemand
	// isAll is the AND of the formula's parts.
	isAll
	isAny
)

// formula is a Boolean expression about a request: a tree of AND (isAll) and OR (isAny) nodes. Only the
// leaves, which are single tests called atoms, can be negated.
type formula struct {
	kind  formulaKind
	is    demand
	parts []*formula
}

var (
	always = &formula{kind: isTrue}
	never  = &formula{kind: isFalse}
)

// key appends a string that uniquely identifies the formula and its atoms.
func (f *formula) key(b []byte) []byte {
	b = append(b, byte('0'+f.kind))
	if f.kind == isDemand {
		b = strconv.AppendInt(b, int64(f.is.atom.id), 10)
		return strconv.AppendBool(b, f.is.want)
	}
	for _, part := range f.parts {
		b = part.key(b)
	}
	return append(b, '.')
}

func truth(b bool) *formula {
	if b {
		return always
	}
	return never
}

func holds(a *atom) *formula { return &formula{kind: isDemand, is: demand{a, true}} }

func all(parts ...*formula) *formula  { return join(isAll, isTrue, isFalse, parts) }
func some(parts ...*formula) *formula { return join(isAny, isFalse, isTrue, parts) }

// join combines parts with AND (kind isAll) or OR (kind isAny), and flattens nested nodes of the same kind.
// It drops the neutral constant (true for AND), and returns at once on the decisive constant (false for
// AND).
func join(kind, neutral, decisive formulaKind, parts []*formula) *formula {
	var out []*formula
	for _, p := range parts {
		switch p.kind {
		case decisive:
			return p
		case neutral:
		case kind:
			out = append(out, p.parts...)
		default:
			out = append(out, p)
		}
	}
	switch len(out) {
	case 0:
		return &formula{kind: neutral}
	case 1:
		return out[0]
	}
	return &formula{kind: kind, parts: out}
}

func not(f *formula) *formula {
	switch f.kind {
	case isTrue:
		return never
	case isFalse:
		return always
	case isDemand:
		return &formula{kind: isDemand, is: demand{f.is.atom, !f.is.want}}
	}
	parts := make([]*formula, len(f.parts))
	for i, p := range f.parts {
		parts[i] = not(p)
	}
	if f.kind == isAll {
		return some(parts...)
	}
	return all(parts...)
}

// search is a backtracking search for a request that satisfies a list of Boolean formulas, the goals.
type search struct {
	dims   []*dimension
	mode   mode
	budget *budget
	// doubt is true if the search skipped a candidate request that it could neither confirm nor rule out.
	// Finding no request then does not prove that none exists.
	doubt bool
}

// position is the state of one branch of the backtracking search. For each part of the request, it holds
// the constraints collected so far and a value that satisfies them.
type position struct {
	demands [][]demand
	values  []*value
}

func (p *position) clone() *position {
	return &position{slices.Clone(p.demands), slices.Clone(p.values)}
}

func (p *position) asserted(d demand) (known, truth bool) {
	for _, have := range p.demands[d.atom.dim] {
		if have.atom == d.atom {
			return true, have.want == d.want
		}
	}
	return false, false
}

// met reports whether the request values chosen so far satisfy the formula f.
func (p *position) met(f *formula) bool {
	switch f.kind {
	case isTrue:
		return true
	case isFalse:
		return false
	case isDemand:
		return p.values[f.is.atom.dim].has(f.is.atom) == f.is.want
	case isAll:
		for _, part := range f.parts {
			if !p.met(part) {
				return false
			}
		}
		return true
	}
	return slices.ContainsFunc(f.parts, p.met)
}

// refuted reports whether the constraints collected so far make the formula impossible to satisfy.
func (p *position) refuted(f *formula) bool {
	switch f.kind {
	case isFalse:
		return true
	case isDemand:
		known, truth := p.asserted(f.is)
		return known && !truth
	case isAll:
		return slices.ContainsFunc(f.parts, p.refuted)
	case isAny:
		for _, part := range f.parts {
			if !p.refuted(part) {
				return false
			}
		}
		return true
	}
	return false
}

// run searches for a request that satisfies all formulas in goals, and returns one value for each part of
// the request. A nil result proves that no such request exists, unless the work budget is spent or s.doubt
// is set.
func (s *search) run(goals []*formula) []*value {
	p := &position{demands: make([][]demand, len(s.dims)), values: make([]*value, len(s.dims))}
	for i, d := range s.dims {
		if p.values[i] = d.solve(s.mode, nil, s.budget); p.values[i] == nil {
			return nil
		}
	}
	return s.extend(goals, p)
}

// extend continues the backtracking search from the state p, which it modifies. It picks a formula in goals
// that the current values don't satisfy, and adds that formula's constraints to p. For an OR, it tries each
// alternative in turn. It returns the request's values once all goals are satisfied, or nil if it finds no
// solution.
func (s *search) extend(goals []*formula, p *position) []*value {
	for {
		if !s.budget.spend(10 + len(goals)) {
			return nil
		}
		at, best := -1, 0
		for i, g := range goals {
			if p.met(g) {
				continue
			}
			// Pick the goal with the fewest remaining alternatives, so that forced constraints are added
			// before the search branches.
			ways := 1
			if g.kind == isAny {
				ways = 0
				for _, part := range g.parts {
					if !p.refuted(part) {
						ways++
					}
				}
			} else if p.refuted(g) {
				ways = 0
			}
			if ways == 0 {
				return nil
			}
			if at < 0 || ways < best {
				at, best = i, ways
			}
		}
		if at < 0 {
			if slices.ContainsFunc(p.values, func(v *value) bool { return v.doubt }) {
				s.doubt = true
				return nil
			}
			return p.values
		}
		g := goals[at]
		switch g.kind {
		case isDemand:
			if !s.settle(g.is, p) {
				return nil
			}
		case isAll:
			goals = slices.Concat(goals[:at], g.parts, goals[at+1:])
		default:
			// before holds the negations of the alternatives that already failed. Requiring them keeps the
			// search from exploring the same requests twice.
			var before []*formula
			for _, part := range g.parts {
				if p.refuted(part) {
					continue
				}
				next := slices.Concat(goals[:at], goals[at+1:], before, []*formula{part})
				if found := s.extend(next, p.clone()); found != nil {
					return found
				}
				if s.budget.spent() {
					return nil
				}
				before = append(before, not(part))
			}
			return nil
		}
	}
}

func (s *search) settle(d demand, p *position) bool {
	i := d.atom.dim
	demands := append(slices.Clip(p.demands[i]), d)
	v := s.dims[i].solve(s.mode, demands, s.budget)
	if v == nil {
		return false
	}
	p.demands[i], p.values[i] = demands, v
	return true
}
