package policy

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// Limits of an Explanation, which bound its cost and its size for any policy
// and request.
const (
	// maxShownValues limits the values shown for one element or key. The rest are only counted.
	maxShownValues = 8
	// maxShownLength limits the length of one value that is shown, in bytes.
	maxShownLength = 200
	// maxShownKeys limits how many of the request's condition keys are shown.
	maxShownKeys  = 64
	maxNearMisses = 8
	// maxNearTries limits how many modified requests are evaluated in the search for a change that would
	// get a denied request allowed (a NearMiss).
	maxNearTries = 128
	// maxNearPerPart limits how many such changes are reported for one part of the request, such as one
	// condition key.
	maxNearPerPart = 3
)

// Explanation explains a decision in full. Explain returns it. It keeps no
// reference to the Request, and prints as text (String) and as JSON.
type Explanation struct {
	// Decision is the result of Eval.
	Decision Decision
	// Principal is the ARN of the caller, empty for an anonymous one.
	Principal string
	Action    string
	// Resource is the ARN of the requested resource.
	Resource string
	// Context holds the request's values for the condition keys that the policy uses in conditions and
	// variables. It lists at most 64 keys, in document order.
	Context []ContextValue
	// Statements explains each statement of the policy, in document order.
	Statements []ExplainedStatement
	// NearMisses are changes to the request, each of which alone would change the
	// decision to Allow. They are verified by evaluation, but not exhaustive. An
	// allowed request has none.
	NearMisses []NearMiss
}

// ContextValue is a condition key with its values in a request.
type ContextValue struct {
	// Key is the condition key as the policy spells it.
	Key string `json:"key"`
	// Values are empty if the key is absent.
	Values []string `json:"values,omitempty"`
	More   int      `json:"more,omitempty"` // how many values are not shown
	Absent bool     `json:"absent,omitempty"`
}

// ExplainedStatement says whether a statement applies, and why.
type ExplainedStatement struct {
	Index   int    `json:"index"`
	Sid     string `json:"sid,omitempty"`
	Effect  string `json:"effect"` // Allow or Deny
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Applies bool   `json:"applies"`
	// Failed is the first element, in the order of the document, that does not
	// match the request; nil if the statement applies.
	Failed *ElementTest `json:"failed,omitempty"`
	// FailedToo is how many later elements do not match either.
	FailedToo int `json:"failed_too,omitempty"`
	// Held lists the tests of all the statement's elements, which the request passed. It is set only if the
	// statement applies.
	Held []ElementTest `json:"held,omitempty"`
}

// ElementTest is the result of testing a request against one part of a statement: its Principal, Action or
// Resource, or a single condition.
type ElementTest struct {
	Element  string `json:"element"` // Principal, Action, Resource, their Not forms, or Condition
	Operator string `json:"operator,omitempty"`
	Key      string `json:"key,omitempty"`
	Line     int    `json:"line"`
	Column   int    `json:"column"`
	// Wanted lists values of the policy, and More is the number of values that are omitted.
	Wanted []string `json:"wanted,omitempty"`
	More   int      `json:"more,omitempty"`
	// Text says what the request has and what the policy requires.
	Text string `json:"text"`

	// plain is true for an element that the text output omits when it matches, such as "Principal": "*" or
	// a Resource that covers the whole API.
	plain bool
}

// Explain explains why the policy decides a request as it does. It always
// evaluates the whole document, so it needs a complete request even for a bound
// Program. It is slow compared to Eval, and allocates. It uses the Request in
// the same way as Eval.
func (p *Program) Explain(r *Request) *Explanation {
	x := explainer{req: r}
	out := &Explanation{Action: truncateForDisplay(r.Action), Resource: truncateForDisplay(string(r.Resource))}
	if r.Principal != nil {
		out.Principal = truncateForDisplay(r.Principal.ARN)
	}
	if p == nil {
		out.Decision = p.Eval(r)
		return out
	}
	x.doc = p.doc
	x.full = newProgram(p.doc, compileStatements(p.doc))
	x.compiler = compiler{variables: p.doc.supportsVariables()}
	x.lines = lineCounter{text: p.doc.src.text, line: 1, column: 1}
	out.Decision = x.full.Eval(r)
	out.Context = x.contextValues()
	x.tests = make([][]elementTest, len(p.doc.statements))
	for i := range p.doc.statements {
		x.tests[i] = x.testElements(&p.doc.statements[i])
		out.Statements = append(out.Statements, x.explainStatement(i))
	}
	out.NearMisses = x.findNearMisses(out.Decision)
	return out
}

// explainer is the state of one Explain call.
type explainer struct {
	req *Request
	doc *Document
	// full is compiled from the whole document, so it includes the statements and tests that Bind may have
	// dropped.
	full     *Program
	compiler compiler
	lines    lineCounter
	// tests holds the element tests of each statement.
	tests [][]elementTest
}

// elementTest holds one part of a statement (its Principal, Action or Resource, or one condition) and
// whether the request matches it.
type elementTest struct {
	offset int
	holds  bool
	// principalMatch is set for a Principal or NotPrincipal element. It says whether the element matches the caller
	// directly, only through the caller's account, or not at all.
	principalMatch principalMatch
	// Exactly one of principal, element and condition is set.
	principal *principals
	// element is an Action or Resource element, or its Not form.
	element *element
	// condition is set together with the next two fields.
	condition *condition
	block     *operatorBlock
	key       *keyValues
}

// requestPart returns the part of the request that the test depends on.
func (t *elementTest) requestPart() requestPart {
	switch {
	case t.principal != nil:
		return requestPart{kind: partPrincipal}
	case t.condition != nil:
		return requestPartOfKey(&t.condition.key)
	case strings.HasSuffix(t.element.name, "Action"):
		return requestPart{kind: partAction}
	}
	return requestPart{kind: partResource}
}

// testElements tests the request against each element of a statement, and returns the results in document order.
func (x *explainer) testElements(s *statement) []elementTest {
	var out []elementTest
	if s.principal != nil {
		ru := rule{deny: s.deny, notPrincipal: s.principal.negated, principals: &s.principal.compiled}
		g := ru.matchPrincipal(x.req.Principal)
		out = append(out, elementTest{offset: s.principal.offset, holds: g != matchNone, principalMatch: g, principal: s.principal})
	}
	actions, resources := compileActions(s.action), x.compiler.compileResources(s.resource)
	out = append(out,
		elementTest{offset: s.action.offset, holds: actions.matchLower(strings.ToLower(x.req.Action)), element: s.action},
		elementTest{offset: s.resource.offset, holds: resources.match(x.req), element: s.resource})
	for i := range s.conditions {
		b := &s.conditions[i]
		for j := range b.keys {
			c := x.compiler.compileCondition(b.op, &b.keys[j])
			out = append(out, elementTest{offset: b.keys[j].offset, holds: c.holds(x.req), condition: c, block: b, key: &b.keys[j]})
		}
	}
	sortByOffset(out)
	return out
}

func (x *explainer) explainStatement(i int) ExplainedStatement {
	s := &x.doc.statements[i]
	out := ExplainedStatement{Index: i, Sid: truncateForDisplay(x.doc.Sid(i)), Effect: "Allow", Applies: true}
	if s.deny {
		out.Effect = "Deny"
	}
	out.Line, out.Column = x.lines.position(s.offset)
	for j := range x.tests[i] {
		switch t := &x.tests[i][j]; {
		case t.holds:
			if out.Applies {
				out.Held = append(out.Held, x.explainTest(s, t))
			}
		case out.Applies:
			out.Applies = false
			failed := x.explainTest(s, t)
			out.Failed = &failed
		default:
			out.FailedToo++
		}
	}
	if !out.Applies {
		out.Held = nil
	}
	return out
}

// explainTest describes a test in words.
func (x *explainer) explainTest(s *statement, t *elementTest) ElementTest {
	var out ElementTest
	out.Line, out.Column = x.lines.position(t.offset)
	switch {
	case t.principal != nil:
		p := t.principal
		out.Element, out.plain = p.name, p.compiled.anyone && !p.negated
		out.Wanted, out.More = truncateEntries(p.entries())
		out.Text = describePrincipalTest(s, t.principalMatch, x.req.Principal)
	case t.condition != nil:
		out.Element = "Condition"
		out.Operator = t.block.name
		out.Key = truncateForDisplay(t.key.name)
		out.Wanted, out.More = truncateEntries(t.key.values)
		out.Text = x.describeConditionTest(t)
	default:
		out.Element = t.element.name
		out.Wanted, out.More = truncateEntries(t.element.values)
		if strings.HasSuffix(t.element.name, "Action") {
			out.plain = !t.element.negated
			out.Text = describeElementTest(t.element, x.req.Action)
		} else {
			out.plain = coversWholeAPI(t.element)
			out.Text = describeElementTest(t.element, string(x.req.Resource)) + x.explainResourceMismatch(t)
		}
	}
	return out
}

// contextValues returns the request's values for each key that the document mentions.
func (x *explainer) contextValues() []ContextValue {
	var out []ContextValue
	seen := make(map[string]bool)
	add := func(k *keyRef, name string) {
		if seen[k.name] || len(out) == maxShownKeys {
			return
		}
		seen[k.name] = true
		f := x.req.lookup(k)
		v := ContextValue{Key: truncateForDisplay(name), Absent: f.n == 0}
		for i := range min(f.n, maxShownValues) {
			v.Values = append(v.Values, truncateForDisplay(f.at(i)))
		}
		v.More = f.n - len(v.Values)
		out = append(out, v)
	}
	variables := func(values entries) {
		if !x.doc.supportsVariables() {
			return
		}
		for _, v := range values {
			for _, t := range variablesOf(v.text) {
				add(&t.key, t.key.String())
			}
		}
	}
	for i := range x.doc.statements {
		s := &x.doc.statements[i]
		variables(s.resource.values)
		for j := range s.conditions {
			for k := range s.conditions[j].keys {
				kv := &s.conditions[j].keys[k]
				ref := newKeyRef(kv.name)
				add(&ref, kv.name)
				if s.conditions[j].op.family.takesVariables() {
					variables(kv.values)
				}
			}
		}
	}
	return out
}

// variablesOf returns the variables in a value.
func variablesOf(text string) []token {
	if !strings.Contains(text, "${") {
		return nil
	}
	var out []token
	for _, t := range tokenize(text, true, true) {
		if t.kind == tokenVar {
			out = append(out, t)
		}
	}
	return out
}

// String returns the key's name as AWS spells it. For a key that this package does not know, it returns the
// name in lower case.
func (k *keyRef) String() string {
	switch {
	case k.key < numKeys:
		return k.key.String()
	case k.key == keyTag:
		return "aws:PrincipalTag/" + k.tag
	case k.key == keyOrgPaths:
		return "aws:PrincipalOrgPaths"
	}
	return k.name
}

// truncateForDisplay returns a value for an Explanation: a copy, since the request's memory
// may be reused, and truncated if it is long.
func truncateForDisplay(s string) string {
	if len(s) <= maxShownLength {
		return strings.Clone(s)
	}
	cut := maxShownLength
	for cut > 0 && !utf8.RuneStart(s[cut]) && cut > maxShownLength-utf8.UTFMax {
		cut--
	}
	return s[:cut] + "…"
}

func truncateEntries(values entries) (list []string, more int) {
	for _, v := range values[:min(len(values), maxShownValues)] {
		list = append(list, truncateForDisplay(v.text))
	}
	return list, len(values) - len(list)
}

// entries returns all entries of a Principal element, in their order.
func (p *principals) entries() entries {
	if p.anyone {
		return entries{{text: "*"}}
	}
	var out entries
	for _, t := range p.byType {
		out = append(out, t.values...)
	}
	return out
}

// lineCounter converts byte offsets in a policy's text to lines and columns. It scans the text only once if the
// offsets are given in ascending order.
type lineCounter struct {
	text         []byte
	at           int
	line, column int
}

func (p *lineCounter) position(offset int) (line, column int) {
	offset = min(offset, len(p.text))
	if offset < p.at {
		p.at = 0
		p.line = 1
		p.column = 1
	}
	passed := p.text[p.at:offset]
	if i := bytes.LastIndexByte(passed, '\n'); i >= 0 {
		p.line += bytes.Count(passed, []byte{'\n'})
		p.column, passed = 1, passed[i+1:]
	}
	p.column += utf8.RuneCount(passed)
	p.at = offset
	return p.line, p.column
}
