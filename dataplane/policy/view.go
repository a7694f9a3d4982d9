package policy

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// The View types in this file expose a parsed policy to packages that analyze it, such as package diff.
// They are copies, so modifying a view does not modify the Document.

// StatementView is one statement.
type StatementView struct {
	Sid    string
	Effect Effect // Allow or ExplicitDeny
	// Principal is nil in identity policies.
	Principal *PrincipalView
	Action    ElementView
	Resource  ElementView
	// Conditions has one entry for each pair of operator and condition key.
	Conditions []ConditionView
}

// PrincipalView is a Principal or NotPrincipal element, with its entries
// grouped by how they name a caller. Deleted users and roles are left out, since they match nobody.
type PrincipalView struct {
	Negated  bool
	Anyone   bool
	Accounts []string // ids of whole accounts
	Exact    []string // ARNs of users, roles, sessions and federated users
	Roles    []string // ARNs of the roles in Exact, without their paths
	// External lists AWS services and identity providers, written as "Service:NAME" or "Federated:NAME".
	External []string
	// AnyFederated is true if the element contains {"Federated": "*"}.
	AnyFederated bool
}

// ElementView is an Action, NotAction, Resource or NotResource.
type ElementView struct {
	Negated bool
	Values  []string
}

// ConditionView is one operator on one key.
type ConditionView struct {
	// Operator is the positive operator without prefix and suffix, such as
	// StringLike for ForAnyValue:StringNotLikeIfExists.
	Operator string
	Negated  bool
	IfExists bool
	// ForAll and ForAny are true if the operator has the prefix ForAllValues or ForAnyValue.
	ForAll, ForAny bool
	// Key is the condition key in lower case.
	Key string
	// Name is the condition key as the policy spells it.
	Name             string
	Values           []string
	values           entries
	op               operator
	variablesAllowed bool
}

// View returns statement i.
func (d *Document) View(i int) StatementView {
	s := &d.statements[i]
	v := StatementView{Sid: d.Sid(i), Effect: Allow, Action: s.action.view(), Resource: s.resource.view()}
	if s.deny {
		v.Effect = ExplicitDeny
	}
	if p := s.principal; p != nil {
		v.Principal = &PrincipalView{
			Negated:      p.negated,
			Anyone:       p.compiled.anyone,
			Accounts:     slices.Sorted(p.compiled.accounts.all()),
			AnyFederated: p.compiled.anyFederated,
			Roles:        slices.Sorted(p.compiled.roles.all()),
		}
		for _, name := range slices.Sorted(p.compiled.exact.all()) {
			if parseExternalPrincipal(name) != nil {
				v.Principal.External = append(v.Principal.External, name)
			} else {
				v.Principal.Exact = append(v.Principal.Exact, name)
			}
		}
	}
	for i := range s.conditions {
		b := &s.conditions[i]
		name := strings.TrimSuffix(b.name[strings.IndexByte(b.name, ':')+1:], "IfExists")
		for _, kv := range b.keys {
			v.Conditions = append(v.Conditions, ConditionView{
				Operator: strings.Replace(name, "Not", "", 1), Negated: b.op.negated, IfExists: b.op.ifExists,
				ForAll: b.op.set == forAllValues, ForAny: b.op.set == forAnyValue,
				Key: strings.ToLower(kv.name), Name: kv.name, Values: kv.values.texts(),
				values: kv.values, op: b.op, variablesAllowed: d.supportsVariables() && b.op.family.takesVariables(),
			})
		}
	}
	return v
}

// Text returns the text that the Document was parsed from.
func (d *Document) Text() []byte { return bytes.Clone(d.src.text) }

func (e *element) view() ElementView { return ElementView{e.negated, e.values.texts()} }

func (e entries) texts() []string {
	out := make([]string, len(e))
	for i := range e {
		out[i] = e[i].text
	}
	return out
}

// Matches reports whether a single request value matches any of the condition's values. It ignores
// negation, so it treats StringNotEquals as StringEquals. Condition values that contain policy variables
// never match here.
func (c *ConditionView) Matches(value string) bool {
	// Evaluate the condition under a made-up key, because some real keys treat their values specially.
	const key = "posterntest:value"
	op := c.op
	op.negated = false
	op.ifExists = false
	op.set = noSet
	compiled := new(compiler).compileCondition(op, &keyValues{name: key, values: c.values})
	r := Request{Extra: map[string][]string{key: {value}}}
	return compiled.holds(&r)
}

// Prefixes returns the valid addresses and prefixes of an IpAddress condition.
func (c *ConditionView) Prefixes() []netip.Prefix { return parseValidValues(c.Values, parseCIDR) }

// Instants returns the valid dates of a Date condition.
func (c *ConditionView) Instants() []time.Time {
	return parseValidValues(c.Values, func(s string) (time.Time, bool) {
		i, ok := parseInstant(s)
		return time.Unix(i.seconds, int64(i.nanos)).UTC(), ok
	})
}

// Numbers returns the valid numbers of a Numeric condition.
func (c *ConditionView) Numbers() []string {
	return parseValidValues(c.Values, func(s string) (string, bool) {
		_, ok := parseDecimal(s)
		return s, ok
	})
}

// Bools returns the valid booleans of a Bool or Null condition.
func (c *ConditionView) Bools() []bool {
	return parseValidValues(c.Values, func(s string) (bool, bool) {
		b := parseBool(s)
		return b == 1, b >= 0
	})
}

// Binaries returns the decoded values of a Binary condition.
func (c *ConditionView) Binaries() []string { return parseValidValues(c.Values, parseBinary) }

func parseValidValues[T any](values []string, parse func(string) (T, bool)) []T {
	var out []T
	for _, v := range values {
		if x, ok := parse(v); ok {
			out = append(out, x)
		}
	}
	return out
}

// PieceKind is the kind of a Piece.
type PieceKind uint8

const (
	// PieceText matches the literal string in Piece.Text.
	PieceText PieceKind = iota
	PieceAny            // any text: *
	PieceOne            // any one character: ?
	// PieceVariable is a policy variable. It matches the request's value for Piece.Key, or else the default
	// in Piece.Text.
	PieceVariable
)

// Piece is a part of a value that may contain wildcards and variables.
type Piece struct {
	Kind PieceKind
	Text string
	// Key is the condition key of a policy variable, in lower case.
	Key        string
	HasDefault bool
	// List is true if Key is a multivalued condition key. A policy variable that names such a key never has
	// a value.
	List bool
}

// Patterns splits each value of a String, Arn or Bool condition into literal text, wildcards and policy
// variables. * and ? count as literal text unless the operator supports wildcards.
func (c *ConditionView) Patterns() [][]Piece {
	wildcards := c.op.family == familyStringLike || c.op.family == familyARN
	out := make([][]Piece, len(c.Values))
	for i, v := range c.Values {
		out[i] = tokensToPieces(tokenize(v, wildcards, c.variablesAllowed))
	}
	return out
}

// ResourcePattern is a value of a Resource or NotResource element.
type ResourcePattern struct {
	// Everything is true for "*", Never for a pattern that no ARN matches.
	Everything, Never bool
	// Short is true if the pattern is written as execute-api:/… instead of as a full ARN. Parts[0] is then
	// matched against the text after the API ID in the request's ARN, for any API. Otherwise Parts holds
	// the ARN's colon-separated parts. If there are fewer than six, the last one ends in a wildcard that
	// matches the rest.
	Short bool
	Parts [][]Piece
}

// ResourcePatterns returns the values of statement i's Resource or NotResource.
func (d *Document) ResourcePatterns(i int) []ResourcePattern {
	list := d.statements[i].resource.values
	out := make([]ResourcePattern, len(list))
	for j, e := range list {
		out[j] = resourcePatternView(e.text, d.supportsVariables())
	}
	return out
}

func resourcePatternView(text string, variables bool) ResourcePattern {
	if text == "*" {
		return ResourcePattern{Everything: true}
	}
	if rest, ok := cutShortForm(text); ok {
		return ResourcePattern{Short: true, Parts: [][]Piece{tokensToPieces(tokenize(rest, true, variables))}}
	}
	parts, n := splitARNTokens(tokenize(text, true, variables))
	if last := parts[n-1]; n < arnParts && (len(last) == 0 || last[len(last)-1].kind != tokenAny) ||
		variables && hasVariableInARNHead(text) {
		return ResourcePattern{Never: true}
	}
	p := ResourcePattern{Parts: make([][]Piece, n)}
	for i := range n {
		p.Parts[i] = tokensToPieces(parts[i])
	}
	return p
}

// PatternParts splits a pattern at the first five colons of its text, into the
// parts of an ARN.
func PatternParts(pattern []Piece) [][]Piece {
	tokens := make([]token, len(pattern))
	for i, p := range pattern {
		tokens[i] = token{kind: tokenKind(p.Kind), text: p.Text, hasDefault: p.HasDefault, key: keyRef{name: p.Key, list: p.List}}
	}
	parts, n := splitARNTokens(tokens)
	out := make([][]Piece, n)
	for i := range n {
		out[i] = tokensToPieces(parts[i])
	}
	return out
}

func tokensToPieces(tokens []token) []Piece {
	out := make([]Piece, len(tokens))
	for i, t := range tokens {
		out[i] = Piece{Kind: PieceKind(t.kind), Text: t.text, Key: t.key.name, HasDefault: t.hasDefault, List: t.key.list}
	}
	return out
}
