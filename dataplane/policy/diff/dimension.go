package diff

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// mode selects which requests the search considers: calls to a private API, calls to a public API, or any
// request.
type mode uint8

const (
	// private selects calls that arrive through a VPC endpoint.
	private mode = iota
	// public selects calls that arrive from the internet.
	public
	// loose selects any request that a policy.Query can express, even if no real call looks like it.
	loose
	numModes
)

// dimension is a part of a request that varies independently: the action, the resource, the caller and its
// derived keys, the time, or a condition key. spaces lists the cases that the search tries for it, such as
// "absent" or "a string".
type dimension struct {
	name   string
	spaces []*space
	// preds lists the string tests that the two policies apply to this part of the request.
	preds []*predicate
	// letters holds the characters from which the search builds strings (see alphabet). It is computed on
	// first use.
	letters []rune
	memo    map[string]*value
}

// space is one form that the value of a request part can take, such as "absent", "a string" or "a list of
// strings". If texts is true, the search still has to choose the strings. Otherwise the value is fixed, and
// every test on it has a constant result.
type space struct {
	name string
	// in says, for each search mode (private API, public API or any request), whether this case can occur.
	in [numModes]bool
	// list is true if the value is a list of one or more strings, other than a single empty string.
	list bool
	// fixed is the value in a case that leaves the search no strings to choose (texts is false). Nil means
	// that the value is absent.
	fixed []string
	texts bool
	// edge is the set of strings that can occur in a real API call to an edge. stated is the wider set that
	// a policy.Query can express.
	edge, stated *base
}

// base is the set of strings from which the search may choose a value. A string must belong to all of
// languages and pass test.
type base struct {
	languages []language
	// test further restricts the set. Nil accepts every string.
	test func(string) bool
	// all is true if the set contains every non-empty string.
	all bool
	// first lists candidates to try before searching.
	first []string
}

func (b *base) contains(text string) bool {
	for _, l := range b.languages {
		if !contains(l, text) {
			return false
		}
	}
	return (b.test == nil || b.test(text)) && utf8.ValidString(text)
}

func (s *space) base(m mode) *base {
	if m == loose || s.edge == nil {
		return s.stated
	}
	return s.edge
}

// lists reports whether this part of the request can have several values at once.
func (d *dimension) lists() bool {
	return slices.ContainsFunc(d.spaces, func(s *space) bool { return s.list || len(s.fixed) > 1 })
}

// predicate is a test on one string. Exactly one field is set. With language, the string must belong to a
// set of strings, such as the matches of a wildcard pattern. With typed, the string is compared as a
// number, date or address.
type predicate struct {
	name     string
	language language
	typed    *typed
}

// typed is a test that parses a string as a number, date or address and compares the result.
type typed struct {
	kind typeKind
	// holds reports whether a string passes the test. representatives lists sample strings that cover every
	// outcome: at least one on each side of every limit that the test compares with.
	holds           func(string) bool
	representatives []string
}

type typeKind uint8

const (
	typeAddress typeKind = iota
	typeNumber
	typeDate
	// typeOpaque marks a test that has no sample values, so the search can only call its holds function.
	typeOpaque
	numTypes
)

func (p *predicate) holds(text string) bool {
	if p.language != nil {
		return contains(p.language, text)
	}
	return p.typed.holds(text)
}

// atom is a single test in a formula, such as "aws:SourceVpc matches vpc-1*". It examines one part of the
// request (a dimension). It is true if at least one of that part's strings passes the test or, if lacking
// is set, if at least one fails it.
type atom struct {
	name string
	id   int
	dim  int
	// on holds the test to apply for each form that the value can take, such as absent or a string. It is
	// indexed like dimension.spaces.
	on []property
	// relaxed is true if this test is only an approximation. The real test also depends on other parts of
	// the request, for example through a policy variable. If the real test is true, then so is the
	// approximation in the field on. If the real test is false, the search can conclude nothing about the
	// value.
	relaxed bool
}

type property struct {
	known, truth bool
	pred         *predicate
	lacking      bool
}

// value is a concrete choice for one part of a request. space is the index of its case in dimension.spaces,
// and texts holds its strings.
type value struct {
	space int
	texts []string
	// truth caches whether each test (atom) evaluated so far holds for this value.
	truth map[*atom]bool
	// doubt is true if the search neither found strings that meet all constraints nor proved that none
	// exist. This happens if a key is compared in several ways at once, for example as a string and as a
	// number. texts then does not meet all constraints.
	doubt bool
}

func (v *value) has(a *atom) bool {
	if t, ok := v.truth[a]; ok {
		return t
	}
	t := a.of(v)
	v.truth[a] = t
	return t
}

func (a *atom) of(v *value) bool {
	on := &a.on[v.space]
	switch {
	case a.relaxed:
		// An approximate test can't be evaluated on the value. It counts as false until the search requires
		// it to be true.
		return false
	case on.known:
		return on.truth
	}
	return slices.ContainsFunc(v.texts, func(t string) bool { return on.pred.holds(t) != on.lacking })
}

// demand is a constraint for the search: a single test (atom), and whether that test must be true or false.
type demand struct {
	atom *atom
	want bool
}

// solve chooses a value for this part of the request that satisfies all constraints in demands. If it can
// neither find such a value nor rule one out, it returns a value with doubt set. It returns nil if no value
// exists or the work budget is spent.
func (d *dimension) solve(m mode, demands []demand, b *budget) *value {
	key := demandKey(m, demands)
	if v, ok := d.memo[key]; ok {
		return v
	}
	var doubtful *value
	for i, s := range d.spaces {
		if !s.in[m] {
			continue
		}
		v := d.inSpace(m, i, demands, b)
		if v != nil && !v.doubt {
			d.memo[key] = v
			return v
		}
		if doubtful == nil {
			doubtful = v
		}
	}
	if !b.spent() {
		d.memo[key] = doubtful
	}
	return doubtful
}

func demandKey(m mode, demands []demand) string {
	ids := make([]int, len(demands))
	for i, w := range demands {
		ids[i] = w.atom.id << 1
		if w.want {
			ids[i]++
		}
	}
	slices.Sort(ids)
	var k strings.Builder
	fmt.Fprintf(&k, "%d", m)
	for _, id := range slices.Compact(ids) {
		fmt.Fprintf(&k, " %d", id)
	}
	return k.String()
}

func (d *dimension) inSpace(m mode, i int, demands []demand, b *budget) *value {
	s := d.spaces[i]
	// At least one string must pass each filter in some, and every string must pass the filters in none.
	var some, none []filter
	for _, w := range demands {
		on := &w.atom.on[i]
		switch {
		case w.atom.relaxed && !w.want:
		case on.known && on.truth != w.want:
			return nil
		case on.known:
		case on.pred == nil:
			// The test is approximate (see atom.relaxed) and has no predicate, so it does not restrict the
			// strings.
		case w.want:
			some = append(some, filter{on.pred, !on.lacking})
		default:
			none = append(none, filter{on.pred, on.lacking})
		}
	}
	v := &value{space: i, truth: make(map[*atom]bool, len(demands))}
	for _, w := range demands {
		v.truth[w.atom] = w.want
	}
	if !s.texts {
		v.texts = s.fixed
		for _, f := range some {
			if !slices.ContainsFunc(v.texts, f.passes) {
				return nil
			}
		}
		for _, f := range none {
			if slices.ContainsFunc(v.texts, func(t string) bool { return !f.passes(t) }) {
				return nil
			}
		}
		return v
	}
	base := s.base(m)
	if !s.list {
		text, verdict := d.text(base, slices.Concat(some, none), b)
		v.texts, v.doubt = []string{text}, verdict == maybe
		if verdict == no {
			return nil
		}
		return v
	}
	if len(some) == 0 {
		some = []filter{{pred: nil}}
	}
	for _, f := range some {
		filters := none
		if f.pred != nil {
			if slices.ContainsFunc(v.texts, f.passes) {
				// A string that was already chosen passes this filter, so no further string is needed.
				continue
			}
			filters = append([]filter{f}, none...)
		}
		text, verdict := d.text(base, filters, b)
		if verdict == no {
			return nil
		}
		v.doubt = v.doubt || verdict == maybe
		v.texts = append(v.texts, text)
	}
	if len(v.texts) == 1 && v.texts[0] == "" {
		// Repeat the empty string so that the value stays a list. A single empty string is a separate case
		// (spaceEmpty), which counts as an empty set.
		v.texts = []string{"", ""}
	}
	return v
}

// filter is a predicate that a string is required to satisfy or to fail.
type filter struct {
	pred *predicate
	want bool
}

func (f filter) passes(text string) bool { return f.pred.holds(text) == f.want }

type answer uint8

const (
	no answer = iota
	maybe
	yes
)

// text looks for a string in the set base that passes all filters. The answer is a definite yes or no if
// the filters are all string patterns, or all compare the same type, such as numbers. If types are mixed,
// text checks each type separately. It answers no if the filters of one type contradict each other, and may
// otherwise have to answer maybe.
func (d *dimension) text(base *base, filters []filter, b *budget) (string, answer) {
	passes := func(t string) bool {
		return base.contains(t) && !slices.ContainsFunc(filters, func(f filter) bool { return !f.passes(t) })
	}
	for _, t := range base.first {
		if passes(t) {
			return t, yes
		}
	}
	in := slices.Clone(base.languages)
	var out []language
	var typedFilters [numTypes][]filter
	types, regular := 0, 0
	for _, f := range filters {
		switch {
		case f.pred.typed != nil:
			k := f.pred.typed.kind
			if typedFilters[k] == nil {
				types++
			}
			typedFilters[k] = append(typedFilters[k], f)
		case f.want:
			in = append(in, f.pred.language)
			regular++
		default:
			out = append(out, f.pred.language)
			regular++
		}
	}
	// For each type (address, number, date), try the sample values around the policy's limits. If no sample
	// passes that type's filters, no string can.
	for k := range typedFilters {
		if typedFilters[k] == nil {
			continue
		}
		feasible := typeKind(k) == typeOpaque
		for _, t := range d.representatives(typeKind(k)) {
			if passes(t) {
				return t, yes
			}
			feasible = feasible || !slices.ContainsFunc(typedFilters[k], func(f filter) bool { return !f.passes(t) })
		}
		if !feasible {
			return "", no
		}
	}
	if types == 1 && regular == 0 && base.all && typedFilters[typeOpaque] == nil {
		// The samples cover every case of this type and none passed, so no string exists.
		return "", no
	}
	if d.letters == nil {
		d.letters = d.alphabet()
	}
	accept := passes
	if types == 0 && base.test == nil {
		accept = nil
	}
	text, ok, refused := shortest(d.letters, in, out, accept, b)
	switch {
	case ok:
		return text, yes
	case !refused:
		return "", no
	}
	// The shortest matching strings failed the address, number or date filters. Search again among strings
	// in the formats of those types.
	for k := range typedFilters {
		if typedFilters[k] == nil {
			continue
		}
		for _, l := range typeShapes[k] {
			if text, ok, _ := shortest(d.letters, append(slices.Clip(in), shape(l)), out, accept, b); ok {
				return text, yes
			}
		}
	}
	text, _, _ = shortest(d.letters, in, out, nil, b)
	return text, maybe
}

// typeShapes lists, for numbers, dates and addresses, the string formats (see shape) to search when a key
// is also compared in another way, for example with a wildcard pattern. The first format of each type
// produces strings that are not valid values of that type.
var typeShapes = [numTypes][]string{
	typeAddress: {"{*}{q}{*}", "{1}.{1}.{1}.{1}", "{1}{d}.{1}.{1}.{1}", "{1}{d}.{d}.{d}.{1}{d}{d}"},
	typeNumber:  {"{*}{q}{*}", "{d+}", "-{d+}", "{d+}.{d+}"},
	typeDate:    {"{*}{q}{*}", "{d4}", "{d+}", "20{d2}-0{1}-0{1}T0{d}:0{d}:0{d}Z"},
	typeOpaque:  {"20{d2}-0{1}-0{1}T0{d}:0{d}:0{d}Z"},
}

// representatives returns sample strings of one type, such as numbers, that lie on both sides of every
// limit that this dimension's conditions test.
func (d *dimension) representatives(k typeKind) []string {
	var out []string
	for _, p := range d.preds {
		if p.typed != nil && p.typed.kind == k {
			out = append(out, p.typed.representatives...)
		}
	}
	if k == typeNumber {
		// Each condition supplied sample numbers around its own limits only. Also add numbers that lie
		// between the limits of different conditions.
		out = numbersAround(out)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (d *dimension) alphabet() []rune {
	var all []language
	for _, p := range d.preds {
		if p.language != nil {
			all = append(all, p.language)
		}
	}
	for _, s := range d.spaces {
		for _, b := range []*base{s.edge, s.stated} {
			if b != nil {
				all = append(all, b.languages...)
			}
		}
	}
	return alphabet(all)
}
