package policytest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/posternhq/postern/dataplane/policy"
)

// Family is a resource policy with many similar values for a few keys or elements, so that the engine indexes them.
// Each pattern is derived from a request's value. Queries reuse these values, and therefore match or nearly match.
type Family struct {
	Document []byte

	g    *Generator
	axes []axis
	// syllables and words are the parts from which new words are built, so that words overlap.
	syllables, words []string
	// wildcards lists what may replace a part of a value in a pattern.
	wildcards []string
	// variables holds the usual value of each of variableKeys.
	variables map[string]string
	// samples holds, for each statement, the values from which its patterns were derived.
	samples [][]sample
	last    *policy.Query
}

// axis is a condition key or an element that many statements test.
type axis struct {
	// key is a condition key, or Principal, Action or Resource.
	key string
	// operators holds condition operators, or names of elements such as NotAction.
	operators []string
	// value draws a request's value, and pattern converts such a value to a policy's value.
	value   func() string
	pattern func(string) string
}

type sample struct {
	axis
	values []string
}

const familyAPI = "arn:aws:execute-api:us-east-1:111122223333:abcde12345/"

var variableKeys = []string{"aws:PrincipalTag/tenant", "aws:SourceVpc", "custom:Word"}

// Family returns a policy with a list of 2 to 300 values, with 2 to 200 statements, or with several shorter lists.
func (g *Generator) Family() *Family {
	f := &Family{g: g, variables: map[string]string{}}
	f.syllables = strings.Fields(g.one(
		"a b ab aab",
		"orders order pets bot crawler GET / / - v1 v2 0 x",
		"k K \u212a s S \u017f σ ς Σ é É ß \u1e9e İ i ı \u023a \u2c65 日 \U00010400 \ufffd team",
		"a B z Z @ [ ` { : / . * ? tenant- 0123456789abcdef"))
	f.wildcards = strings.Fields(g.one("", "*", "*", "* * ?", "?", "* $", "$", "* * ? $"))
	for _, key := range variableKeys {
		f.variables[key] = g.one(f.syllables...) + g.one("", g.one(f.syllables...))
	}
	for range 1 + g.IntN(3) {
		f.axes = append(f.axes, f.newAxis())
	}
	count, length := g.size(200), 1
	switch g.IntN(4) {
	case 0:
		count, length = 1, g.size(300)
	case 1:
		count, length = g.size(12), g.size(20)
	}
	denyPercent := []int{0, 10, 50, 100}[g.IntN(4)]
	statements := make([]any, count)
	for i := range statements {
		statements[i] = f.statement(length, g.chance(denyPercent))
	}
	version := "2012-10-17"
	if g.chance(3) {
		version = "2008-10-17"
	}
	// Maps and lists of strings always marshal.
	f.Document, _ = json.Marshal(map[string]any{"Version": version, "Statement": statements})
	return f
}

// size returns a number from 2 to maximum. Small numbers are more likely, because large documents are slow to check.
func (g *Generator) size(maximum float64) int {
	return int(math.Round(2 * math.Pow(maximum/2, math.Pow(g.Float64(), 1.5))))
}

func (f *Family) statement(length int, deny bool) map[string]any {
	s := map[string]any{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}
	if deny {
		s["Effect"] = "Deny"
	}
	conditions := map[string]map[string][]string{}
	var samples []sample
	for i, a := range f.axes {
		if i > 0 && f.g.chance(25) {
			continue
		}
		if strings.HasSuffix(a.key, "/") {
			// The statements test many different tags.
			a.key += fmt.Sprint(f.g.IntN(100))
		}
		values := make([]string, max(1, length>>(2*i)))
		patterns := make([]string, len(values))
		for j := range values {
			values[j] = a.value()
			patterns[j] = a.pattern(values[j])
		}
		samples = append(samples, sample{a, values})
		operator := f.g.one(a.operators...)
		if strings.Contains(a.key, ":") {
			if conditions[operator] == nil {
				conditions[operator] = map[string][]string{}
			}
			conditions[operator][a.key] = patterns
			continue
		}
		delete(s, a.key)
		delete(s, "Not"+a.key)
		s[operator] = patterns
		if a.key == "Principal" {
			s[operator] = map[string]any{"AWS": patterns}
		}
	}
	s["Condition"] = conditions
	f.samples = append(f.samples, samples)
	return s
}

func (f *Family) newAxis() axis {
	g := f.g
	if len(f.axes) > 0 && g.chance(25) {
		// A statement may test a key twice, as in a time window.
		return f.axes[0]
	}
	same := func(value string) string { return value }
	condition := func(keys, operators string, value func() string, pattern func(string) string) axis {
		a := axis{key: g.one(strings.Fields(keys)...), value: value, pattern: pattern}
		for range 1 + g.IntN(3) {
			name := g.one(strings.Fields(operators)...)
			if name != "Null" && g.chance(15) {
				name += "IfExists"
			}
			a.operators = append(a.operators, g.one("", "", "", "", "", "ForAnyValue:", "ForAllValues:")+name)
		}
		return a
	}
	element := func(name string, value func() string, pattern func(string) string) axis {
		return axis{name, []string{name, g.one(name, name, "Not"+name)}, value, pattern}
	}
	ordered := func(family string) string {
		const operators = "_Equals _NotEquals _LessThan _LessThanEquals _GreaterThan _GreaterThanEquals"
		return strings.ReplaceAll(operators, "_", family)
	}
	const anyKeys = " aws:PrincipalTag/team aws:PrincipalTag/ custom:Words"
	const stringKeys = "aws:UserAgent aws:UserAgent aws:Referer aws:SourceVpce aws:PrincipalOrgPaths" + anyKeys
	switch g.IntN(16) {
	case 0, 1, 2:
		return condition(stringKeys, "StringLike StringLike StringLike StringNotLike", f.word, f.generalize)
	case 3:
		return condition(stringKeys, "StringEquals StringEquals StringNotEquals StringLike", f.word, f.insertVariable)
	case 4, 5:
		const operators = "StringEqualsIgnoreCase StringEqualsIgnoreCase StringNotEqualsIgnoreCase StringEquals"
		return condition(stringKeys, operators, f.word, f.insertVariable)
	case 6:
		return condition("aws:MultiFactorAuthAge aws:EpochTime"+anyKeys, ordered("Numeric"), g.nearbyNumber, same)
	case 7:
		const keys = "aws:CurrentTime aws:CurrentTime aws:EpochTime aws:TokenIssueTime custom:Words"
		return condition(keys, ordered("Date"), g.nearbyDate, same)
	case 8:
		network := func(address string) string { return fmt.Sprintf("%s/%d", address, 22+g.IntN(12)) }
		return condition("aws:VpcSourceIp aws:SourceIp"+anyKeys, "IpAddress IpAddress NotIpAddress", g.nearbyAddress, network)
	case 9:
		role := func() string { return "arn:aws:iam::" + g.one("111122223333", "444455556666") + ":role/" + f.word() }
		const operators = "ArnLike ArnLike ArnEquals ArnNotLike ArnNotEquals StringLike"
		return condition("aws:PrincipalArn aws:SourceArn"+anyKeys, operators, role, f.generalizeARN)
	case 10:
		if g.chance(30) {
			encode := func(value string) string { return base64.StdEncoding.EncodeToString([]byte(value)) }
			return condition(stringKeys, "BinaryEquals", f.word, encode)
		}
		truth := func() string { return g.one("true", "false", "false", "TRUE", "no") }
		return condition("aws:SecureTransport"+anyKeys, "Bool Null", truth, same)
	case 11:
		return element("Action", g.nearbyAction, func(action string) string {
			service, name, _ := strings.Cut(action, ":")
			return g.one(service, service, service, strings.ToUpper(service), "*") + ":" + f.insertWildcards(name)
		})
	case 12:
		return element("Principal", g.nearbyCaller, func(arn string) string {
			return g.one(arn, arn, arn, strings.Split(arn, ":")[4])
		})
	}
	route := func() string { return familyAPI + g.one("prod/GET/", "prod/PUT/", "dev/GET/") + f.word() }
	uniform := g.chance(60)
	return element("Resource", route, func(arn string) string {
		path := f.generalize(strings.TrimPrefix(arn, familyAPI))
		if uniform {
			return familyAPI + path
		}
		return g.one(familyAPI+path, "execute-api:/"+path, f.generalizeARN(arn))
	})
}

// word returns a string that often shares a prefix or a suffix with an earlier word.
func (f *Family) word() string {
	var word string
	for range f.g.size(10) - 1 {
		word += f.g.one(f.syllables...)
	}
	if len(f.words) > 0 && f.g.chance(60) {
		earlier := []rune(f.g.one(f.words...))
		cut := f.g.IntN(len(earlier) + 1)
		word = f.g.one(string(earlier[:cut])+word, word+string(earlier[cut:]), string(earlier)+word)
	}
	f.words = append(f.words, word)
	if f.g.chance(1) {
		// A long value exceeds the engine's fixed buffers.
		return strings.Repeat(word, 1+f.g.IntN(300)/len(word))
	}
	return word
}

func (f *Family) generalize(value string) string { return f.insertVariable(f.insertWildcards(value)) }

func (f *Family) generalizeARN(arn string) string {
	parts := strings.SplitN(arn, ":", 6)
	at := 1 + f.g.IntN(4)
	parts[at] = f.g.one(parts[at], "*", f.insertWildcards(parts[at]))
	parts[5] = f.generalize(parts[5])
	return strings.Join(parts, ":")
}

// insertWildcards returns a pattern that matches the value.
func (f *Family) insertWildcards(value string) string {
	if len(f.wildcards) == 0 || value == "" {
		return value
	}
	pattern := []rune(value)
	for range f.g.IntN(5) {
		length := f.g.IntN(len(pattern)/3 + 1)
		at := f.g.IntN(len(pattern) - length)
		switch f.g.one(f.wildcards...) {
		case "*":
			at = []int{0, at, len(pattern) - length}[f.g.IntN(3)]
			pattern = slices.Replace(pattern, at, at+length, '*')
		case "?":
			if pattern[at] != '*' {
				pattern[at] = '?'
			}
		}
	}
	return string(pattern)
}

// insertVariable replaces some occurrences of the variables' usual values with the variables.
func (f *Family) insertVariable(pattern string) string {
	if !slices.Contains(f.wildcards, "$") {
		return pattern
	}
	key := f.g.one(variableKeys...)
	value := f.variables[key]
	variable := f.g.one("${"+key+"}", "${"+key+"}", "${"+key+", '"+value+"'}")
	if f.g.chance(5) {
		value = f.g.one("*", "?")
		variable = "${" + value + "}"
	}
	before, after, found := strings.Cut(pattern, value)
	if !found {
		return pattern
	}
	return before + variable + f.insertVariable(after)
}

// nearbyEpoch is the time around which numbers and dates lie, in Unix seconds.
const nearbyEpoch = 1577836800

func (g *Generator) nearbyNumber() string {
	if g.chance(5) {
		return g.number()
	}
	// Beyond 2^53, a float64 loses digits, and beyond 2^63, an int64 overflows.
	base := []uint64{40, 40, nearbyEpoch, nearbyEpoch, 1 << 53, 1 << 63}[g.IntN(6)]
	return g.one("", "", "", "", "-", "0") + fmt.Sprint(base-40+g.Uint64N(80)) + g.one("", "", "", ".0", ".5", ".05")
}

func (g *Generator) nearbyDate() string {
	if g.chance(5) {
		return g.date()
	}
	at := time.Unix(nearbyEpoch-40+g.Int64N(80), 0).UTC()
	return g.one(at.Format(time.RFC3339), at.Format(time.RFC3339), fmt.Sprint(at.Unix()),
		at.In(time.FixedZone("", 7200)).Format(time.RFC3339), at.Add(time.Second/2).Format(time.RFC3339Nano))
}

func (g *Generator) nearbyAddress() string {
	return fmt.Sprintf(g.one("10.1.%d.%d", "10.1.%d.%d", "2001:%d::%d"), g.IntN(256), g.IntN(8))
}

func (g *Generator) nearbyAction() string {
	if g.chance(10) {
		return policy.DefaultAction
	}
	return g.one("execute-api:", "ec2:", "ec2messages:", "s3:") + g.one("Get", "Describe", "Invoke", "List") +
		strings.Repeat(g.one("Vpc", "Object", "TransitGatewayRouteTable"), g.IntN(4)) + g.one("", "s", "Policy")
}

func (g *Generator) nearbyCaller() string {
	format := g.one("arn:aws:iam::%d:user/u%d", "arn:aws:iam::%d:role/r%d", "arn:aws:sts::%d:assumed-role/r%d/s1")
	return fmt.Sprintf(format, 111122223333+g.Int64N(8), g.IntN(12))
}

// Query returns a request that matches or nearly matches a statement. It often differs from the previous query in
// only one value.
func (f *Family) Query() *policy.Query {
	g := f.g
	samples := f.samples[g.IntN(len(f.samples))]
	q := &policy.Query{
		Action:    policy.DefaultAction,
		Principal: g.one("", "arn:aws:iam::111122223333:user/bob"),
		Resource:  familyAPI + "prod/GET/pets",
		Context:   map[string]policy.Values{},
	}
	if f.last != nil && g.chance(40) {
		*q = *f.last
		q.Context = maps.Clone(q.Context)
		samples = samples[:g.IntN(2)]
	}
	for key, value := range f.variables {
		q.Context[key] = policy.Values{value}
	}
	if len(samples) == 0 || g.chance(10) {
		key := g.one(variableKeys...)
		q.Context[key] = policy.Values{g.one(f.nearMiss(f.variables[key]), f.word(), "", "*")}
		if g.chance(30) {
			delete(q.Context, key)
		}
	}
	for _, s := range samples {
		f.setValue(q, s)
	}
	f.last = q
	return q
}

func (f *Family) setValue(q *policy.Query, s sample) {
	g := f.g
	value := g.one(s.values...)
	switch {
	case g.chance(15):
		value = s.value()
	case s.key != "Principal" && g.chance(40):
		value = f.nearMiss(value)
	}
	switch {
	case s.key == "Principal":
		q.Principal = value
	case s.key == "Action":
		// The names of actions are ASCII, so Unicode's case folding is not defined for them.
		q.Action = strings.Map(func(r rune) rune { return min(r, 'z') }, value)
	case s.key == "Resource":
		if new(policy.Request).SetResource(value) {
			q.Resource = value
		}
	case g.chance(7):
		delete(q.Context, s.key)
	case s.key == "aws:CurrentTime" || s.key == "aws:EpochTime" && g.chance(70):
		q.Context["aws:CurrentTime"] = policy.Values{g.nearbyDate()}
	case s.key == "custom:Words" || s.key == "aws:PrincipalOrgPaths" || g.chance(3):
		q.Context[s.key] = policy.Values{s.value(), g.one(s.values...), value}[g.IntN(3):]
	default:
		q.Context[s.key] = policy.Values{value}
	}
}

// nearMiss changes the letter case of a value, or inserts, replaces or removes a few characters.
func (f *Family) nearMiss(value string) string {
	runes := []rune(value)
	if len(runes) == 0 || f.g.chance(30) {
		for i := range runes {
			for range f.g.IntN(3) {
				runes[i] = unicode.SimpleFold(runes[i])
			}
		}
		return string(runes)
	}
	at := []int{0, f.g.IntN(len(runes)), f.g.IntN(len(runes)), len(runes) - 1, len(runes)}[f.g.IntN(5)]
	inserted := f.g.one("", "", f.g.one(f.syllables...), f.word(), f.g.one(":", "/", "0", "\xff", "\x00", "é"))
	return string(runes[:at]) + inserted + string(runes[min(at+f.g.IntN(2), len(runes)):])
}
