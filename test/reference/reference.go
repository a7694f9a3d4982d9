// Package reference is a second policy evaluator, which is slow but easy to
// verify: each function implements one rule of AWS's documentation. Package policy
// is optimized for speed; its tests compare the two with millions of generated
// policies and requests.
//
// It shares no code with package policy, only the types of requests and
// decisions: it parses JSON with encoding/json, compares numbers as big.Rat,
// and matches wildcards with a table of all prefixes. It has no optimizations,
// error positions or validation, and expects documents that policy.Parse
// accepts.
//
// The rules are those of the IAM User Guide:
//
//   - "IAM JSON policy elements reference", with a page for each element
//   - "IAM JSON policy elements: Condition operators"
//   - "Single-valued vs. multivalued context keys", for the set operators
//   - "IAM policy elements: Variables and tags"
//   - "AWS global condition context keys"
//   - "Policy evaluation logic" and "Cross-account policy evaluation logic"
//
// and of the API Gateway Developer Guide:
//
//   - "How API Gateway resource policies affect authorization workflow"
//   - "Use VPC endpoint policies for private APIs in API Gateway"
//
// Where these are silent or disagree, dataplane/policy/DESIGN.md states the choice.
//
// All functions are safe for concurrent use.
package reference

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Document is a policy as parsed by encoding/json.
type Document struct {
	version    string
	statements []statement
}

type statement struct {
	Effect                  string
	Principal, NotPrincipal any
	Action, NotAction       any
	Resource, NotResource   any
	Condition               map[string]map[string]any
}

// Read parses a document. It returns an error if the JSON does not have the
// right structure, and leaves all other checks to policy.Parse.
func Read(document []byte) (*Document, error) {
	var root struct {
		Version   string
		Statement json.RawMessage
	}
	if err := decode(document, &root); err != nil {
		return nil, err
	}
	d := &Document{version: root.Version}
	if bytes.HasPrefix(bytes.TrimSpace(root.Statement), []byte("{")) {
		d.statements = make([]statement, 1)
		return d, decode(root.Statement, &d.statements[0])
	}
	return d, decode(root.Statement, &d.statements)
}

func decode(text []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(text))
	// Keep numbers as they are written, so that 1.50 stays "1.50".
	dec.UseNumber()
	if err := dec.Decode(into); err != nil {
		return fmt.Errorf("read policy: %w", err)
	}
	return nil
}

// Eval evaluates a document that is attached to a resource. policy.Parse must
// accept the document. It returns an error for an invalid query.
func Eval(document []byte, q *policy.Query) (policy.Decision, error) {
	d, err := Read(document)
	if err != nil {
		return policy.Decision{}, err
	}
	return d.Eval(q)
}

// EvalIdentity is Eval for a policy that is attached to the caller: it has no
// principal elements.
func EvalIdentity(document []byte, q *policy.Query) (policy.Decision, error) {
	d, err := Read(document)
	if err != nil {
		return policy.Decision{}, err
	}
	return d.EvalIdentity(q)
}

// Eval is like the function Eval, for a parsed document.
func (d *Document) Eval(q *policy.Query) (policy.Decision, error) {
	return d.decide(q, (*evaluation).principal)
}

// EvalIdentity is like the function EvalIdentity, for a parsed document.
func (d *Document) EvalIdentity(q *policy.Query) (policy.Decision, error) {
	return d.decide(q, func(*evaluation, statement) string { return direct })
}

// Applies returns for each statement whether it applies to the query.
// Statements without a principal element apply to all callers.
func (d *Document) Applies(q *policy.Query) ([]bool, error) {
	e, err := d.ask(q)
	if err != nil {
		return nil, err
	}
	out := make([]bool, len(d.statements))
	for i, s := range d.statements {
		identity := s.Principal == nil && s.NotPrincipal == nil
		out[i] = e.matches(s) && (identity || e.principal(s) != "")
	}
	return out, nil
}

// decide evaluates all statements. Any Deny that applies wins, then any Allow; otherwise the policy is silent. An Allow
// that names the caller takes precedence over an Allow that names only the caller's account. Among equal statements,
// the first is returned.
func (d *Document) decide(q *policy.Query, speaks func(*evaluation, statement) string) (policy.Decision, error) {
	e, err := d.ask(q)
	if err != nil {
		return policy.Decision{}, err
	}
	first := func(effect, how string) int {
		return slices.IndexFunc(d.statements, func(s statement) bool {
			by := ""
			if s.Effect == effect && e.matches(s) {
				by = speaks(e, s)
			}
			return by == how || how == anyhow && by != ""
		})
	}
	if i := first("Deny", anyhow); i >= 0 {
		return policy.Decision{Effect: policy.ExplicitDeny, Statement: i}, nil
	}
	if i := first("Allow", direct); i >= 0 {
		return policy.Decision{Effect: policy.Allow, Statement: i}, nil
	}
	if i := first("Allow", delegated); i >= 0 {
		return policy.Decision{Effect: policy.Allow, Statement: i, Delegated: true}, nil
	}
	return policy.Decision{Statement: -1}, nil
}

// These constants describe how a statement applies to the caller. The empty string means that it does not apply.
const (
	// direct means that the statement names the caller, or everyone.
	direct = "direct"
	// delegated means that the statement names only the caller's account.
	delegated = "delegated"
	anyhow    = "direct or delegated"
)

// evaluation is the evaluation of one query by one document.
type evaluation struct {
	// variables is true if ${…} is a policy variable, which requires the policy Version 2012-10-17.
	variables bool
	action    string
	// arn holds the six colon-separated parts of the resource's ARN.
	arn    []string
	caller caller
	// context holds the request's condition values, by lower-case key.
	context map[string][]string
}

func (d *Document) ask(q *policy.Query) (*evaluation, error) {
	e := &evaluation{variables: d.version == "2012-10-17", action: q.Action, arn: strings.SplitN(q.Resource, ":", 6)}
	if e.action == "" {
		e.action = "execute-api:Invoke"
	}
	switch {
	case q.Resource == "*":
		e.arn = nil
	case len(e.arn) != 6 || e.arn[0] != "arn":
		return nil, errors.New("the resource of the query is not an ARN")
	case e.arn[4] == "":
		e.arn[4] = q.Account
	}
	var err error
	if e.caller, err = readCaller(q.Principal); err != nil {
		return nil, err
	}
	e.context, err = readContext(e.caller, e.arn, q.Context)
	return e, err
}

// matches tests all elements of a statement except the principal. All must match.
func (e *evaluation) matches(s statement) bool {
	if !e.actionMatches(s) || !e.resourceMatches(s) {
		return false
	}
	for operator, keys := range s.Condition {
		for key, values := range keys {
			if !e.condition(operator, strings.ToLower(key), texts(values)) {
				return false
			}
		}
	}
	return true
}

// texts returns a string, a number or a boolean, or a list of them, as a list
// of strings.
func texts(value any) []string {
	list, ok := value.([]any)
	if !ok {
		return []string{fmt.Sprint(value)}
	}
	var out []string
	for _, one := range list {
		out = append(out, fmt.Sprint(one))
	}
	return out
}

// actionMatches implements Action and NotAction. The patterns are case-insensitive. Action requires any pattern to
// match, and NotAction requires that none does.
func (e *evaluation) actionMatches(s statement) bool {
	list, negated := s.Action, false
	if s.NotAction != nil {
		list, negated = s.NotAction, true
	}
	matched := slices.ContainsFunc(texts(list), func(p string) bool {
		return glob(wildcards(strings.ToLower(p)), strings.ToLower(e.action))
	})
	return matched != negated
}

// resourceMatches implements Resource and NotResource. The patterns are case-sensitive. Resource requires any pattern
// to match, and NotResource requires that none does.
func (e *evaluation) resourceMatches(s statement) bool {
	list, negated := s.Resource, false
	if s.NotResource != nil {
		list, negated = s.NotResource, true
	}
	return slices.ContainsFunc(texts(list), e.resource) != negated
}

func (e *evaluation) resource(text string) bool {
	if text == "*" {
		return true
	}
	// The request has no resource, so only "*" matches.
	if e.arn == nil {
		return false
	}
	// The short form refers to the API that the policy is attached to.
	if rest, ok := strings.CutPrefix(text, "execute-api:"); ok && strings.ContainsAny(rest, "/*") {
		rest = strings.TrimPrefix(rest, "/")
		_, path, slash := strings.Cut(e.arn[5], "/")
		pattern, ok := e.pattern(rest, true)
		return ok && slash && e.arn[2] == "execute-api" && glob(pattern, path)
	}
	if e.variables && variableInFirstParts(text) {
		return false
	}
	pattern, ok := e.pattern(text, true)
	if !ok {
		return false
	}
	parts := split(pattern)
	if last := parts[len(parts)-1]; len(parts) < 6 && (len(last) == 0 || !last[len(last)-1].star) {
		return false
	}
	for i, part := range parts {
		// The star that ends a pattern of fewer than six parts also matches all
		// further parts.
		if !glob(part, e.arn[i]) {
			return false
		}
	}
	return true
}

// variableInFirstParts reports whether there is a ${ before the fifth colon,
// where variables are not allowed.
func variableInFirstParts(text string) bool {
	colons := 0
	for i, r := range text {
		if r == ':' {
			colons++
		}
		if colons < 5 && strings.HasPrefix(text[i:], "${") {
			return true
		}
	}
	return false
}
