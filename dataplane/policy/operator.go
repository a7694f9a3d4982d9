package policy

import (
	"strings"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// operandType is the type of value that a condition operator compares.
type operandType uint8

const (
	familyString operandType = iota
	familyStringFold
	familyStringLike
	familyNumeric
	familyDate
	familyBool
	familyBinary
	familyIP
	familyARN
	familyNull
)

// takesVariables reports whether values of the family can contain ${...} variables.
func (f operandType) takesVariables() bool {
	switch f {
	case familyString, familyStringFold, familyStringLike, familyARN, familyBool:
		return true
	}
	return false
}

// comparison is how Numeric and Date operators order the request's value
// against the policy's.
type comparison uint8

const (
	equal comparison = iota
	less
	lessOrEqual
	greater
	greaterOrEqual
)

// holds reports whether the operator is satisfied. order is negative, zero or positive if the request's
// value is less than, equal to or greater than the policy's value.
func (c comparison) holds(order int) bool {
	switch c {
	case less:
		return order < 0
	case lessOrEqual:
		return order <= 0
	case greater:
		return order > 0
	case greaterOrEqual:
		return order >= 0
	}
	return order == 0
}

// setMode is the ForAllValues or ForAnyValue prefix.
type setMode uint8

const (
	noSet setMode = iota
	forAllValues
	forAnyValue
)

// operator is a parsed condition operator with its prefix and suffix.
type operator struct {
	family     operandType
	comparison comparison
	negated    bool
	ifExists   bool
	set        setMode
}

// requiresEveryValue reports whether all values of a key must satisfy the operator, rather than any. Without a prefix,
// a positive operator such as StringEquals is true if any value matches, and a negated one if none matches.
func (op operator) requiresEveryValue() bool {
	return op.set == forAllValues || op.set == noSet && op.negated
}

var operators = map[string]operator{
	"StringEquals":              {family: familyString},
	"StringNotEquals":           {family: familyString, negated: true},
	"StringEqualsIgnoreCase":    {family: familyStringFold},
	"StringNotEqualsIgnoreCase": {family: familyStringFold, negated: true},
	"StringLike":                {family: familyStringLike},
	"StringNotLike":             {family: familyStringLike, negated: true},
	"NumericEquals":             {family: familyNumeric},
	"NumericNotEquals":          {family: familyNumeric, negated: true},
	"NumericLessThan":           {family: familyNumeric, comparison: less},
	"NumericLessThanEquals":     {family: familyNumeric, comparison: lessOrEqual},
	"NumericGreaterThan":        {family: familyNumeric, comparison: greater},
	"NumericGreaterThanEquals":  {family: familyNumeric, comparison: greaterOrEqual},
	"DateEquals":                {family: familyDate},
	"DateNotEquals":             {family: familyDate, negated: true},
	"DateLessThan":              {family: familyDate, comparison: less},
	"DateLessThanEquals":        {family: familyDate, comparison: lessOrEqual},
	"DateGreaterThan":           {family: familyDate, comparison: greater},
	"DateGreaterThanEquals":     {family: familyDate, comparison: greaterOrEqual},
	"Bool":                      {family: familyBool},
	"BinaryEquals":              {family: familyBinary},
	"IpAddress":                 {family: familyIP},
	"NotIpAddress":              {family: familyIP, negated: true},
	"ArnEquals":                 {family: familyARN},
	"ArnLike":                   {family: familyARN},
	"ArnNotEquals":              {family: familyARN, negated: true},
	"ArnNotLike":                {family: familyARN, negated: true},
	"Null":                      {family: familyNull},
}

// parseOperator parses the name of an operator in a Condition block. Names are case-sensitive. Callers must
// reject a document with an unknown operator, because ignoring the condition could allow more than its
// author intended.
func parseOperator(name string) (operator, bool) {
	var set setMode
	if rest, ok := strings.CutPrefix(name, "ForAllValues:"); ok {
		name, set = rest, forAllValues
	} else if rest, ok := strings.CutPrefix(name, "ForAnyValue:"); ok {
		name, set = rest, forAnyValue
	}
	name, ifExists := strings.CutSuffix(name, "IfExists")
	op, ok := operators[name]
	if !ok || ifExists && op.family == familyNull {
		return operator{}, false
	}
	op.set, op.ifExists = set, ifExists
	return op, true
}

// suggestOperator returns the documented operator that is most similar to an
// unknown one, for the error message; empty if none is similar enough.
func suggestOperator(name string) string {
	prefix := ""
	if i := strings.LastIndexByte(name, ':'); i >= 0 {
		prefix, name = name[:i+1], name[i+1:]
	}
	name, suffix := strings.CutSuffix(name, "IfExists")
	best, bestCost := "", 3
	for known := range operators {
		cost := lookalike.EditDistance(strings.ToLower(name), strings.ToLower(known))
		if cost < bestCost || cost == bestCost && best != "" && known < best {
			best, bestCost = known, cost
		}
	}
	if best == "" {
		return ""
	}
	if suffix && operators[best].family != familyNull {
		best += "IfExists"
	}
	return prefix + best
}
