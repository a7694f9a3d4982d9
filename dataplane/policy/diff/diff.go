package diff

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/policy"
)

// Options restrict a comparison; the zero value compares all requests.
type Options struct {
	// Attachment, if set, compares who gets in instead of what each policy alone allows. The result is then Equal only if
	// no real caller's access can change, whatever the other policies say, and every witness is such a change.
	Attachment *Attachment
	// Given limits the comparison to requests that have the same value as Given in each non-empty field and
	// in each key of Context. An empty list in Context means that the key is absent.
	Given *policy.Query
	// Under limits the comparison to resources whose ARN has this prefix. Use it for the policies of one
	// API or stage, for example arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/.
	Under string
	// Anonymous restricts the comparison to anonymous callers.
	Anonymous bool
	// OnlyGains skips the search for newly denied and newly explicit requests. Equal then means that the new policy is no laxer.
	OnlyGains bool
	// EachStatement fills in Result.More.
	EachStatement bool
	// Budget bounds the work, in steps of about ten nanoseconds; 0 means
	// DefaultBudget. If a comparison exceeds it, the result may be Unknown.
	Budget int
}

// DefaultBudget allows a few seconds of work. Most comparisons use less than 1% of it.
const DefaultBudget = 300_000_000

// Compare looks for requests that new allows and old does not, and the reverse.
// A nil document means that there is no policy, which by itself allows nothing.
// Both documents must be attached to a resource, or both to a caller. Compare
// returns an error if the options are invalid.
func Compare(old, new *policy.Document, o Options) (Result, error) {
	g, err := newGiven(&o)
	if err != nil {
		return Result{}, err
	}
	if g.attached, err = attached(old, new); err != nil {
		return Result{}, err
	}
	if g.attached && g.anonymous {
		return Result{}, errors.New("anonymous: the policies are attached to a caller, who is not anonymous")
	}
	if g.scope, err = scopeOf(old, new, g.attached, &o); err != nil {
		return Result{}, err
	}
	if o.Attachment.appliesTo(g, old == nil || new == nil) {
		g.attachment = o.Attachment
	}
	if o.Attachment != nil {
		g.realResources = realResources(o.Attachment.Kind, o.Under+string(text(old))+string(text(new)))
	}
	o.Budget = cmp.Or(o.Budget, DefaultBudget)
	if text(old) != nil && bytes.Equal(text(old), text(new)) {
		return Result{Verdict: Equal}, nil
	}
	c := &comparison{old: old, new: new, given: g, budget: &budget{left: o.Budget}, total: o.Budget, onlyGains: o.OnlyGains}
	if c.judge, err = newJudge(g, old, new); err != nil {
		return Result{}, err
	}
	c.variables = c.variableKeys()
	// No other policy can make up for a trust policy's silence.
	r := c.run(o.Attachment != nil && g.scope != roleAssumptions)
	if o.EachStatement {
		c.addMore(&r)
	}
	return r, nil
}

// placeholder matches the usual ways to mark a value that a tool or a person replaces later: ${name}, ${AWS::Region}, {{name}},
// <name> and YOUR_NAME. It does not match a policy variable such as ${aws:username}, whose name contains a single colon.
var placeholder = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\$\{(AWS::)?\w[^:{}]*\}|\{\{[^{}]+\}\}|<[\w -]+>|\b[A-Z]+(_[A-Z]+)+\b`)
})

// run searches in all directions. denyCounts says whether the verdict depends on the kind of a denial.
func (c *comparison) run(denyCounts bool) Result {
	r := Result{Verdict: Equal}
	for _, d := range directions {
		if c.onlyGains && d.isLoss {
			continue
		}
		counts := denyCounts || !d.isOfDeny
		switch w, reason := c.find(&d); {
		case w != nil:
			c.allowForPlaceholders(w)
			*d.slot(&r) = w
			if counts {
				r.Verdict = Different
			}
		case reason != "":
			r.Undecided = append(r.Undecided, d.name)
			r.Reason = cmp.Or(r.Reason, reason)
			if counts && r.Verdict == Equal {
				r.Verdict = Unknown
			}
		}
	}
	return r
}

// allowForPlaceholders does not call an example hypothetical if either policy contains a placeholder. No real request contains the
// placeholder's own text, but a request can contain the value that replaces the placeholder.
func (c *comparison) allowForPlaceholders(w *Witness) {
	w.Hypothetical = w.Hypothetical && !placeholder().Match(text(c.old)) && !placeholder().Match(text(c.new))
}

// attached reports whether the documents are identity policies, which are attached to a caller and have no
// Principal. It returns an error if some statements have a Principal and others do not.
func attached(docs ...*policy.Document) (bool, error) {
	with, without := 0, 0
	for _, d := range docs {
		if d == nil {
			continue
		}
		for i := range d.Statements() {
			if d.View(i).Principal != nil {
				with++
			} else {
				without++
			}
		}
	}
	if with > 0 && without > 0 {
		return false, errors.New("some statements have a Principal and others don't: policies of resources and of callers can't be compared")
	}
	return without > 0, nil
}

func text(d *policy.Document) []byte {
	if d == nil {
		return nil
	}
	return d.Text()
}

type comparison struct {
	old, new  *policy.Document
	given     *given
	judge     *judge
	budget    *budget
	total     int
	onlyGains bool
	variables []string
	// exact is the search input for policies that have no policy variables with unknown values.
	exact *problem
	// relaxed is the approximate search input, in which unknown policy variables may match anything.
	relaxed *problem
}

// variableKeys returns the keys that the policies use as variables and that Options.Given does not fix.
func (c *comparison) variableKeys() []string {
	keys := map[string]bool{}
	for _, d := range []*policy.Document{c.old, c.new} {
		eachKey(d, func(key string, variable bool) {
			if _, fixed := c.given.fixed(key); variable && !fixed {
				keys[key] = true
			}
		})
	}
	return slices.Sorted(maps.Keys(keys))
}

// These messages explain why the search neither found a differing request nor proved that none exists. They
// appear in Result.Reason.
const (
	reasonBudget    = "the policies are too large to compare within the budget"
	reasonVariables = "no difference was found, but policy variables tie conditions together in a way that can't be decided"
	reasonTypes     = "no difference was found, but a condition key is compared as text and as an address, number or date at once"
)

// errReplay indicates a bug in this package: when the example request that the search found was evaluated,
// the policies did not differ as expected.
var errReplay = errors.New("a witness failed its replay")

// find looks for a witness: an example request on which the policies differ in the direction d. If it finds
// none, an empty reason means that none exists; otherwise reason explains why one may still exist.
func (c *comparison) find(d *direction) (w *Witness, reason string) {
	if len(c.variables) == 0 {
		if c.exact == nil {
			c.exact = newProblem(c.old, c.new, c.given, nil, false)
		}
		w, reason = c.findIn(c.exact, d)
		return w, reason
	}
	if c.relaxed == nil {
		c.relaxed = newProblem(c.old, c.new, c.given, nil, true)
	}
	model, s := c.search(c.relaxed, loose, d)
	switch {
	case model == nil && s.budget.spent():
		return nil, reasonBudget
	case model == nil && !s.doubt:
		// The policies do not differ in this direction, even if each policy variable may match anything.
		return nil, ""
	}
	// The policies may differ. Search again with concrete values for the policy variables, to get an actual
	// example request.
	var hypothetical *Witness
	words := c.words(model)
	tried := 0
	for values := range assignments(c.variables, words) {
		if tried++; tried > maxAssignments || c.budget.spent() {
			break
		}
		c.budget.spend(readingSteps * (len(text(c.old)) + len(text(c.new))))
		w, _ := c.findIn(newProblem(c.old, c.new, c.given, values, false), d)
		switch {
		case w == nil:
		case !w.Hypothetical:
			return w, ""
		case hypothetical == nil:
			hypothetical = w
			// This example request cannot occur in a real API call. Keep it as a fallback, and try up to 12
			// more combinations of policy variable values to find a realistic example.
			tried = max(tried, maxAssignments-12)
		}
	}
	if hypothetical != nil {
		return hypothetical, ""
	}
	return nil, reasonVariables
}

const (
	maxAssignments = 150
	// readingSteps is the work charged to the budget, per byte of policy text, each time the policies are
	// converted to formulas.
	readingSteps = 50
)

// findIn looks for an example request on which the policies differ in the direction d. All policy variables
// in p must have fixed values. It prefers a request that a real private or public API could receive. If it
// finds no example, the returned string is empty if none exists, and otherwise says why the search was
// inconclusive.
func (c *comparison) findIn(p *problem, d *direction) (*Witness, string) {
	model, s := c.search(p, loose, d)
	if model == nil {
		switch {
		case s.budget.spent():
			return nil, reasonBudget
		case s.doubt:
			return nil, reasonTypes
		}
		return nil, ""
	}
	for _, m := range []mode{private, public} {
		if c.given.scope == roleAssumptions {
			break
		}
		if model, _ := c.search(p, m, d); model != nil {
			if w := c.witness(p, m, model, d); w != nil {
				return w, ""
			}
		}
	}
	if w := c.witness(p, loose, model, d); w != nil {
		return w, ""
	}
	return nil, errReplay.Error()
}

func (c *comparison) search(p *problem, m mode, d *direction) ([]*value, *search) {
	share := min(c.budget.left, c.total/8)
	s := &search{dims: p.dims, mode: m, budget: &budget{left: share}}
	var goals []*formula
	for _, f := range slices.Concat(d.goals(p), d.goalsOfStatement(p), p.links) {
		goals = appendGoal(goals, f)
	}
	if m != loose {
		for _, f := range p.edgeLinks {
			goals = appendGoal(goals, f)
		}
	}
	found := s.run(goals)
	c.budget.spend(share - s.budget.left)
	return found, s
}

func appendGoal(goals []*formula, f *formula) []*formula {
	if f.kind == isAll {
		return append(goals, f.parts...)
	}
	return append(goals, f)
}

// words returns candidate values for policy variables. It takes them from the words in the policies, and
// from the request that the search found while variables were unconstrained.
func (c *comparison) words(model []*value) []string {
	var out []string
	add := func(text string) {
		for _, word := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("/:*?$", r) }) {
			if !strings.ContainsAny(word, "{}") {
				out = append(out, word)
			}
		}
	}
	for _, v := range model {
		for _, t := range v.texts {
			add(strings.ReplaceAll(t, string(separator), "/"))
		}
	}
	literal := func(pieces []policy.Piece) {
		for _, p := range pieces {
			if p.Kind == policy.PieceText || p.HasDefault {
				add(p.Text)
				if !strings.ContainsAny(p.Text, "/:") {
					out = append(out, p.Text)
				}
			}
		}
	}
	for _, d := range []*policy.Document{c.old, c.new} {
		if d == nil {
			continue
		}
		for i := range d.Statements() {
			for _, r := range d.ResourcePatterns(i) {
				if n := len(r.Parts); n == 6 || r.Short {
					literal(r.Parts[n-1])
				}
			}
			v := d.View(i)
			for j := range v.Conditions {
				for _, pattern := range v.Conditions[j].Patterns() {
					literal(pattern)
				}
				if len(v.Conditions[j].Values[0]) < 64 {
					out = append(out, v.Conditions[j].Values[0])
				}
			}
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(out, func(w string) bool {
		drop := w == "" || seen[w] || strings.Contains(w, "${")
		seen[w] = true
		return drop
	})
}

// assignments yields combinations of values to try for the policy variables in keys, the most
// promising first. It starts with all variables absent, and then sets all to the dummy value "x".
// After that, it gives each variable in turn each of words, while the others are absent or "x".
func assignments(keys, words []string) func(func(map[string]*string) bool) {
	const freshWord = "x"
	return func(yield func(map[string]*string) bool) {
		with := func(otherwise *string, key string, v *string) map[string]*string {
			m := make(map[string]*string, len(keys))
			for _, k := range keys {
				m[k] = otherwise
			}
			if key != "" {
				m[key] = v
			}
			return m
		}
		unknown := freshWord
		if !yield(with(nil, "", nil)) || !yield(with(&unknown, "", nil)) {
			return
		}
		others := []*string{nil, &unknown}
		if len(keys) == 1 {
			others = others[:1]
		}
		empty := ""
		for _, otherwise := range others {
			for _, key := range keys {
				if !yield(with(otherwise, key, &unknown)) || !yield(with(otherwise, key, nil)) || !yield(with(otherwise, key, &empty)) {
					return
				}
			}
		}
		for _, word := range words {
			for _, otherwise := range others {
				for _, key := range keys {
					if !yield(with(otherwise, key, &word)) {
						return
					}
				}
			}
			if len(keys) > 1 && !yield(with(&word, "", nil)) {
				return
			}
		}
	}
}
