package diff

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// problem is the input of the search: two policies converted to Boolean formulas, together with the request
// parts (dims) and the individual tests (atoms) that the formulas refer to.
type problem struct {
	given *given
	// variables holds the value that the search assumes for each policy variable. A nil value means that
	// the variable's key is absent.
	variables map[string]*string
	// relaxed is true if policy variables have no assumed values and may match anything.
	relaxed bool

	dims   []*dimension
	byName map[string]int
	// names holds the condition keys as the policies spell them.
	names map[string]string
	preds map[string]*predicate
	atoms map[string]*atom

	old, new ruling
	// links are constraints between parts of a request that every request satisfies. edgeLinks are further
	// constraints that only real API calls satisfy.
	links, edgeLinks []*formula
}

// ruling holds the formulas of one policy's statements, grouped by effect.
type ruling struct {
	isAbsent    bool
	allow, deny []*formula
	// direct and named restrict the Allow statements to the grades allowedDirectly and allowedByName. denyOfCall holds the Deny
	// statements for execute-api:Invoke, without their actions. All three are empty without an Attachment.
	direct, named, denyOfCall []*formula
	// changedAllow and changedDeny hold the Allow and Deny statements that the other policy lacks. If the
	// two policies decide a request differently, at least one such statement applies to it.
	changedAllow, changedDeny []*formula
}

// unlike returns the formulas of list that others doesn't contain.
func unlike(list, others []*formula) []*formula {
	have := make(map[string]bool, len(others))
	for _, f := range others {
		have[string(f.key(nil))] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(f *formula) bool { return have[string(f.key(nil))] })
}

func (r ruling) allows() *formula { return all(some(r.allow...), not(some(r.deny...))) }
func (r ruling) denies() *formula { return some(r.deny...) }
func (r ruling) silent() *formula { return not(some(slices.Concat(r.allow, r.deny)...)) }

const (
	dimAction = iota
	dimResource
	dimCaller
)

// newProblem converts two policies to Boolean formulas for the search. Either policy may be nil. If relaxed
// is true, policy variables may match anything. Otherwise the map variables must have an entry for every
// policy variable whose value is not fixed by g.
func newProblem(old, new *policy.Document, g *given, variables map[string]*string, relaxed bool) *problem {
	p := &problem{given: g, variables: variables, relaxed: relaxed,
		byName: map[string]int{}, names: map[string]string{}, preds: map[string]*predicate{}, atoms: map[string]*atom{}}
	_, given := g.fixed("aws:userid")
	p.dims = []*dimension{
		dimAction:   g.actions(),
		dimResource: g.resources(),
		dimCaller:   g.callers(!given && mentions("aws:userid", old, new)),
	}
	p.old, p.new = p.ruling(old), p.ruling(new)
	p.old.changedAllow, p.new.changedAllow = unlike(p.old.allow, p.new.allow), unlike(p.new.allow, p.old.allow)
	p.old.changedDeny, p.new.changedDeny = unlike(p.old.deny, p.new.deny), unlike(p.new.deny, p.old.deny)
	if g.scope == allServices {
		p.links = append(p.links, p.apiCallsStayApart())
	}
	for _, key := range slices.Sorted(maps.Keys(variables)) {
		v := variables[key]
		if _, known := g.fixed(key); known {
			continue
		}
		if v == nil {
			p.links = append(p.links, holds(p.absent(key)))
		} else {
			m := p.globMeaning([][]item{exactly(*v)})
			p.links = append(p.links, holds(p.exists(key, m, false, false)), p.single(key, *v))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.byName)) {
		if shapeOf(name).authenticated {
			p.edgeLinks = append(p.edgeLinks, some(holds(p.absent(name)), not(holds(p.anonymous()))))
		}
		if _, fixed := g.fixed(name); shapeOf(name).signed && !fixed {
			p.edgeLinks = append(p.edgeLinks, some(not(holds(p.absent(name))), holds(p.anonymous())))
		}
	}
	if g.hasOnlyRealCalls() {
		p.links = append(p.links, p.realCalls()...)
	} else if g.realResources != nil && g.query.Resource == "" {
		p.links = append(p.links, p.realCallsOfIdentity())
	}
	return p
}

func mentions(key string, docs ...*policy.Document) bool {
	found := false
	for _, d := range docs {
		eachKey(d, func(k string, _ bool) { found = found || k == key })
	}
	return found
}

// eachKey calls f with the keys that a policy uses in conditions and as variables.
// It skips variables whose keys hold lists, since they never have a value.
func eachKey(d *policy.Document, f func(key string, variable bool)) {
	if d == nil {
		return
	}
	pieces := func(list []policy.Piece) {
		for _, p := range list {
			if p.Kind == policy.PieceVariable && !p.List {
				f(p.Key, true)
			}
		}
	}
	for i := range d.Statements() {
		for _, r := range d.ResourcePatterns(i) {
			for _, part := range r.Parts {
				pieces(part)
			}
		}
		v := d.View(i)
		for j := range v.Conditions {
			f(v.Conditions[j].Key, false)
			for _, p := range v.Conditions[j].Patterns() {
				pieces(p)
			}
		}
	}
}

func (p *problem) ruling(d *policy.Document) (r ruling) {
	if d == nil {
		return ruling{isAbsent: true}
	}
	for i := range d.Statements() {
		v := d.View(i)
		principal := p.principal(v.Principal, v.Effect == policy.ExplicitDeny)
		action := p.action(v.Action)
		parts := []*formula{p.resource(v.Resource, d.ResourcePatterns(i))}
		for j := range v.Conditions {
			if c := &v.Conditions[j]; p.names[c.Key] == "" {
				p.names[c.Key] = c.Name
			}
			parts = append(parts, p.condition(&v.Conditions[j]))
		}
		rest := all(parts...)
		if f := all(principal, action, rest); v.Effect == policy.Allow {
			r.allow = append(r.allow, f)
		} else {
			r.deny = append(r.deny, f)
		}
		switch {
		case p.given.attachment == nil:
		case v.Effect == policy.Allow:
			direct, named := p.closerMatches(*v.Principal)
			r.direct = append(r.direct, all(direct, action, rest))
			r.named = append(r.named, all(named, action, rest))
		case coversCalls(v.Action):
			r.denyOfCall = append(r.denyOfCall, all(principal, rest))
		}
	}
	return r
}

// closerMatches returns the callers to whom the Principal of an Allow gives the grades allowedDirectly and allowedByName.
func (p *problem) closerMatches(v policy.PrincipalView) (direct, named *formula) {
	if v.Negated {
		return p.principal(&v, false), never
	}
	v.Accounts = nil
	return p.principal(&v, false), all(p.fact("arn", v.Exact), not(p.kind("role")))
}

// atom returns the named test on the request part dim. It creates the test on first use, so that identical
// tests in the two policies are the same object. To create it, atom calls property once for each form that
// the part's value can take, such as absent or a string (see dimension.spaces).
func (p *problem) atom(dim int, name string, property func(space int) property) *atom {
	name = fmt.Sprintf("%d %s", dim, name)
	if a, ok := p.atoms[name]; ok {
		return a
	}
	a := &atom{name: name, id: len(p.atoms), dim: dim}
	for i := range p.dims[dim].spaces {
		a.on = append(a.on, property(i))
	}
	p.atoms[name] = a
	return a
}

// predicate returns the named string test for the request part dim. On first use, it calls made to build
// the test.
func (p *problem) predicate(dim int, name string, made func() predicate) *predicate {
	name = fmt.Sprintf("%d %s", dim, name)
	if have, ok := p.preds[name]; ok {
		return have
	}
	pred := made()
	pred.name = name
	p.preds[name] = &pred
	p.dims[dim].preds = append(p.dims[dim].preds, &pred)
	return &pred
}

func (p *problem) action(e policy.ElementView) *formula {
	var list [][]item
	for _, v := range e.Values {
		list = append(list, wildcards(strings.ToLower(v)))
	}
	f := p.text(dimAction, p.globMeaning(list))
	if e.Negated {
		return not(f)
	}
	return f
}

// wildcards returns the glob for a text with * and ?.
func wildcards(s string) []item {
	var out []item
	for _, r := range s {
		switch r {
		case '*':
			out = append(out, item{kind: itemStar, class: anyClass, any: true})
		case '?':
			out = append(out, item{kind: itemOne, class: anyClass, any: true})
		default:
			out = append(out, item{kind: itemRune, r: r})
		}
	}
	return out
}

// text returns a formula that is true if the request part dim, such as the action, passes the test m. That
// part must always be a single string.
func (p *problem) text(dim int, m meaning) *formula {
	pred := p.predicate(dim, m.name, func() predicate { return predicate{language: m.language()} })
	return holds(p.atom(dim, m.name, func(int) property { return property{pred: pred} }))
}

func (p *problem) resource(e policy.ElementView, patterns []policy.ResourcePattern) *formula {
	var list [][]item
	var open []*formula
	everything := false
	for _, pattern := range patterns {
		if everything = everything || pattern.Everything; pattern.Everything || pattern.Never {
			continue
		}
		if prefix, ok := p.given.api(); ok && pattern.Short {
			pattern = policy.ResourcePattern{Parts: longForm(prefix, pattern.Parts[0])}
		}
		for _, v := range p.variants(pattern.Parts) {
			g := glob{problem: p}
			if pattern.Short {
				g.name.WriteString("short ")
				g.items = append(g.items, shapeItems("arn:{n*}:execute-api:{n*}:{n*}:{N*}/")...)
				g.add(v.parts[0], anyClass)
			} else {
				g.arn(v.parts)
			}
			switch {
			case g.never:
			case g.open:
				open = append(open, p.open(&g, func(m meaning) *atom {
					pred := p.predicate(dimResource, m.name, func() predicate { return predicate{language: m.language()} })
					return p.atom(dimResource, g.name.String(), func(int) property { return property{pred: pred} })
				}))
			case v.when != always:
				open = append(open, all(v.when, p.text(dimResource, p.globMeaning([][]item{g.items}))))
			default:
				list = append(list, g.items)
			}
		}
	}
	f := some(append(open, truth(everything), p.text(dimResource, p.globMeaning(list)))...)
	if e.Negated {
		return not(f)
	}
	return f
}

// longForm expands a resource pattern of the form execute-api:/… to the parts of a full ARN. prefix is the
// beginning of the API's ARN, and rest is the pattern's path.
func longForm(prefix string, rest []policy.Piece) [][]policy.Piece {
	texts := strings.SplitN(prefix, ":", 6)
	parts := make([][]policy.Piece, len(texts))
	for i, t := range texts {
		if t != "" {
			parts[i] = []policy.Piece{{Kind: policy.PieceText, Text: t}}
		}
	}
	last := &parts[len(parts)-1]
	if len(rest) > 0 && rest[0].Kind == policy.PieceText {
		(*last)[0].Text += rest[0].Text
		rest = rest[1:]
	}
	*last = append(*last, rest...)
	return parts
}

// open returns an approximate formula for a pattern that contains policy variables with unknown values. The
// formula can be true only if the pattern matches with * in place of each variable, and if the variables
// are present in the request.
func (p *problem) open(g *glob, made func(meaning) *atom) *formula {
	a := made(p.globMeaning([][]item{g.items}))
	a.relaxed = true
	f := holds(a)
	for _, key := range g.needs {
		p.links = append(p.links, some(not(f), not(holds(p.absent(key)))))
	}
	return f
}

// glob builds a wildcard pattern (items) from the text, wildcards and policy variables of a value in a
// policy.
type glob struct {
	problem *problem
	items   []item
	// never is true if a variable has no value, so that the pattern can't match.
	never bool
	// open is true if the pattern contains a policy variable whose value is unknown.
	open bool
	// name identifies a pattern that contains policy variables with unknown values. Unlike items, it
	// includes the variables' names.
	name strings.Builder
	// needs lists the policy variables that must have a value for the pattern to match.
	needs []string
}

func (g *glob) add(pieces []policy.Piece, c class) {
	everything := c(':') && c('/')
	literal := func(s string) {
		for _, r := range s {
			// The pattern can never match if it requires a character that c forbids, such as a colon inside
			// one of the first five ARN parts.
			g.never = g.never || !c(r)
			g.items = append(g.items, item{kind: itemRune, r: r})
		}
	}
	fmt.Fprintf(&g.name, "%v%#v", everything, pieces)
	for _, piece := range pieces {
		switch piece.Kind {
		case policy.PieceText:
			literal(piece.Text)
		case policy.PieceAny:
			g.items = append(g.items, item{kind: itemStar, class: c, any: everything})
		case policy.PieceOne:
			g.items = append(g.items, item{kind: itemOne, class: c, any: everything})
		case policy.PieceVariable:
			value, known, open := g.problem.variable(&piece)
			switch {
			case open:
				g.open = true
				g.items = append(g.items, item{kind: itemStar, class: c, any: everything})
				if !piece.HasDefault {
					g.needs = append(g.needs, piece.Key)
				}
			case known:
				literal(value)
			default:
				g.never = true
			}
		}
	}
}

// arn adds the parts of an ARN pattern. If there are fewer than six, the last
// ends in a star, which matches all later parts.
func (g *glob) arn(parts [][]policy.Piece) {
	for i, part := range parts {
		if i > 0 {
			g.items = append(g.items, item{kind: itemRune, r: ':'})
		}
		if i < 5 {
			g.add(part, notColon)
		} else {
			g.add(part, anyClass)
		}
	}
	if len(parts) < 6 && len(g.items) > 0 {
		g.items[len(g.items)-1] = item{kind: itemStar, class: anyClass, any: true}
	}
}

// variant is one case of a pattern that contains a policy variable with a default, such as ${aws:username,
// 'guest'}. parts is the pattern to match in this case. when is the condition under which the case applies,
// for example that the variable's key is absent.
type variant struct {
	parts [][]policy.Piece
	when  *formula
}

// variants splits a pattern into two cases for each policy variable that has a default and an unknown
// value. If the variable's key is absent, the default is literal text; otherwise the pattern is the same as
// without the default.
func (p *problem) variants(parts [][]policy.Piece) []variant {
	const most = 8
	list := []variant{{parts, always}}
	for i := range parts {
		for j, piece := range parts[i] {
			if piece.Kind != policy.PieceVariable || !piece.HasDefault || len(list) >= most {
				continue
			}
			if _, _, open := p.variable(&piece); !open || p.dims[p.dim(piece.Key)].lists() {
				continue
			}
			with := func(v variant, to policy.Piece, when *formula) variant {
				v.parts = slices.Clone(v.parts)
				v.parts[i] = slices.Clone(v.parts[i])
				v.parts[i][j] = to
				return variant{v.parts, all(v.when, when)}
			}
			absent := holds(p.absent(piece.Key))
			var next []variant
			for _, v := range list {
				next = append(next, with(v, policy.Piece{Kind: policy.PieceText, Text: piece.Text}, absent),
					with(v, policy.Piece{Kind: policy.PieceVariable, Key: piece.Key}, not(absent)))
			}
			list = next
		}
	}
	return list
}

// variable resolves a policy variable to its given value, its assumed value or its default. known is false
// if it has none of these. open is true if the search leaves the value undetermined, so that it may match
// anything.
func (p *problem) variable(v *policy.Piece) (value string, known, open bool) {
	if !v.List {
		if values, fixed := p.given.fixed(v.Key); fixed {
			if len(values) == 1 {
				return values[0], true, false
			}
		} else if taken, ok := p.variables[v.Key]; ok {
			if taken != nil {
				return *taken, true, false
			}
		} else if p.relaxed {
			return "", false, true
		}
	}
	return v.Text, v.HasDefault, false
}

func (p *problem) principal(v *policy.PrincipalView, deny bool) *formula {
	switch {
	case v == nil:
		// An identity policy has no Principal element, so the statement applies to every caller.
		return always
	case v.Anyone:
		return truth(!v.Negated)
	}
	account := p.fact("aws:principalaccount", v.Accounts)
	self, role := p.fact("arn", v.Exact), p.fact("role", v.Roles)
	external := p.fact("arn", v.External)
	if v.AnyFederated {
		external = some(external, p.kind("identity provider"))
	}
	switch {
	case !v.Negated:
		return some(account, self, role, external)
	case !deny:
		return not(some(account, self, role, external))
	}
	// A Deny with NotPrincipal exempts a caller only if it lists the account, the caller itself and, for a
	// session, the role. A service or identity provider only has to be listed itself.
	session := some(p.kind("session"), p.kind("session with id"))
	everyLevel := all(account, some(p.kind("root"), all(self, some(role, not(session)))))
	return not(some(everyLevel, external))
}

// kind returns a formula that is true if the caller is of the named kind.
func (p *problem) kind(name string) *formula {
	spaces := p.dims[dimCaller].spaces
	return holds(p.atom(dimCaller, "is "+name, func(i int) property { return property{known: true, truth: spaces[i].name == name} }))
}

func (p *problem) anonymous() *atom {
	return p.atom(dimCaller, "is anonymous", func(i int) property { return property{known: true, truth: i == 0} })
}

// fact returns a formula that is true if an attribute of the caller, such as "arn", "role" or
// "aws:principalaccount", equals one of texts.
func (p *problem) fact(fact string, texts []string) *formula {
	if len(texts) == 0 {
		return never
	}
	list := make([][]item, len(texts))
	for i, t := range texts {
		list[i] = exactly(t)
	}
	return holds(p.callerAtom(fact, p.globMeaning(list), false))
}

// callerAtom returns a test (atom) that is true if the caller's attribute fact, such as its ARN, matches m.
// If lacking is true, it tests instead whether the attribute fails m.
func (p *problem) callerAtom(fact string, m meaning, lacking bool) *atom {
	return p.atom(dimCaller, fmt.Sprintf("%s %v %s", fact, lacking, m.name), func(i int) property {
		if i == 0 {
			// Case 0 is the anonymous caller. It has no attributes, so the test is always false.
			return property{known: true}
		}
		k := &callerKinds[i-1]
		if text, ok := k.fixed[fact]; ok {
			return property{known: true, truth: m.holds(text) != lacking}
		}
		if _, ok := k.facts[fact]; !ok {
			return property{known: true}
		}
		return property{lacking: lacking, pred: p.predicate(dimCaller, fmt.Sprintf("%d %s %s", i, fact, m.name), func() predicate {
			if m.language != nil {
				return predicate{language: k.project(fact, m.language())}
			}
			return predicate{typed: &typed{kind: typeOpaque, holds: func(t string) bool { return m.holds(k.text(fact, t)) }}}
		})}
	})
}
