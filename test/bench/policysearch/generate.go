package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// requestsPerRow is the number of requests for a generated policy.
const requestsPerRow = 24

// layout is the arrangement of entries in a policy.
type layout string

const (
	// asValues lists all entries in one Allow statement.
	asValues layout = "values"
	// asStatements gives each entry an Allow statement.
	asStatements layout = "statements"
	// asRoutes gives each entry a Deny statement for a route of its own, and allows all other requests.
	asRoutes layout = "routes"
)

var ownRoute = form{operator: "Resource", shape: shape{
	pattern: apiARN + "prod/GET/$word/*",
	value:   apiARN + "prod/GET/$word/12345",
}}

func singleRows() (rows []row) {
	for _, f := range allForms() {
		add := func(l layout, size int) {
			name := fmt.Sprintf("single/%s/%s/%d", f.name, l, size)
			rows = append(rows, row{name, func(random *rand.Rand) input { return single(random, f, l, size) }})
		}
		add(asValues, 1)
		for _, size := range []int{25, 250} {
			add(asStatements, size)
			if f.key != ownKey && f.operator != window {
				add(asValues, size)
			}
			if !strings.HasSuffix(f.operator, "Resource") {
				add(asRoutes, size)
			}
		}
	}
	return rows
}

// single generates a policy of one form. Half of the requests have the value of an entry, and the other requests have
// a similar value that the policy does not list.
func single(random *rand.Rand, f form, l layout, size int) input {
	entries := random.Perm(2*size + 2)
	listed := entries[:size]
	var statements []statement
	switch l {
	case asValues:
		statements = append(statements, newStatement("Allow").with(f, listed...))
	case asStatements:
		for _, entry := range listed {
			statements = append(statements, newStatement("Allow").with(f, entry))
		}
	case asRoutes:
		for _, entry := range listed {
			statements = append(statements, newStatement("Deny").with(f, entry).with(ownRoute, entry))
		}
		statements = append(statements, newStatement("Allow"))
	}
	in := input{document: marshalPolicy(statements)}
	for i := range requestsPerRow {
		q := newQuery(f.signed())
		entry := pick(random, listed)
		ownRoute.setValue(q, entry)
		if i%2 == 1 {
			entry = pick(random, entries[size:])
		}
		f.setValue(q, entry)
		in.queries = append(in.queries, q)
	}
	return in
}

func mixedRows(count int) (rows []row) {
	forms := allForms()
	for i := range count {
		for _, size := range []int{25, 250} {
			name := fmt.Sprintf("mixed/%d/%d", i, size)
			rows = append(rows, row{name, func(random *rand.Rand) input { return mixed(random, forms, size) }})
		}
	}
	return rows
}

// mixed generates statements that each combine up to three forms from a small selection. Each request has the values
// of one statement, and half of the requests differ from that statement in one value.
func mixed(random *rand.Rand, forms []form, size int) input {
	selection := []form{ownRoute}
	for range 2 + random.IntN(7) {
		selection = append(selection, pick(random, forms))
	}
	statements := make([]statement, size)
	used := make([][]form, size)
	for i := range statements {
		statements[i] = newStatement(pick(random, []string{"Allow", "Allow", "Allow", "Deny"}))
		for range 1 + random.IntN(3) {
			used[i] = append(used[i], pick(random, selection))
		}
		if statements[i]["Effect"] == "Deny" {
			// Without a route, a negated condition would deny nearly every request.
			used[i] = append(used[i], ownRoute)
		}
		for _, f := range used[i] {
			statements[i].with(f, i)
		}
	}
	in := input{document: marshalPolicy(statements)}
	for i := range requestsPerRow {
		q := newQuery(slices.ContainsFunc(selection, form.signed))
		entry := random.IntN(size)
		for _, f := range used[entry] {
			f.setValue(q, entry)
		}
		if i%2 == 1 {
			pick(random, used[entry]).setValue(q, size+entry)
		}
		in.queries = append(in.queries, q)
	}
	return in
}

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

type statement map[string]any

// newStatement returns a statement that applies to every call. Like a stored policy, it uses a full ARN.
func newStatement(effect string) statement {
	return statement{"Effect": effect, "Principal": "*", "Action": policy.DefaultAction, "Resource": apiARN + "*"}
}

// with adds a form's condition or element for the entries, and returns s.
func (s statement) with(f form, entries ...int) statement {
	var patterns []string
	for _, entry := range entries {
		patterns = append(patterns, expand(f.pattern, entry))
	}
	switch {
	case f.operator == window:
		s.addCondition("DateGreaterThanEquals", f.key, patterns...)
		s.addCondition("DateLessThan", f.key, expand("$later", entries[0]))
	case f.key != "":
		s.addCondition(f.operator, expand(f.key, entries[0]), patterns...)
	default:
		element := strings.TrimPrefix(f.operator, "Not")
		delete(s, element)
		delete(s, "Not"+element)
		s[f.operator] = patterns
		if element == "Principal" {
			s[f.operator] = map[string]any{"AWS": patterns}
		}
	}
	return s
}

func (s statement) addCondition(operator, key string, values ...string) {
	conditions, ok := s["Condition"].(map[string]map[string][]string)
	if !ok {
		conditions = map[string]map[string][]string{}
		s["Condition"] = conditions
	}
	if conditions[operator] == nil {
		conditions[operator] = map[string][]string{}
	}
	conditions[operator][key] = values
}

func marshalPolicy(statements []statement) []byte {
	// Maps and lists of strings always marshal.
	document, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	return document
}

// newQuery returns a browser's request through a VPC endpoint.
func newQuery(signed bool) *policy.Query {
	q := &policy.Query{
		Action:   policy.DefaultAction,
		Resource: apiARN + "prod/GET/pets/12345",
		Context: map[string]policy.Values{
			agentKey:              {browser},
			"aws:CurrentTime":     {"2026-03-04T12:30:00Z"},
			"aws:SecureTransport": {"true"},
			"aws:SourceVpc":       {"vpc-0a1b2c3d4e5f60718"},
			"aws:SourceVpce":      {"vpce-0a1b2c3d4e5f60718"},
			"aws:VpcSourceIp":     {"10.250.3.4"},
		},
	}
	if signed {
		q.Principal = "arn:aws:sts::111122223333:assumed-role/application/session"
		q.Context["aws:PrincipalTag/tenant"] = policy.Values{"acme"}
	}
	return q
}

// setValue gives a query the value of an entry.
func (f form) setValue(q *policy.Query, entry int) {
	value := expand(f.value, entry)
	switch {
	case strings.HasSuffix(f.operator, "Principal"):
		q.Principal = value
	case strings.HasSuffix(f.operator, "Action"):
		q.Action = value
	case strings.HasSuffix(f.operator, "Resource"):
		q.Resource = value
	case strings.HasPrefix(f.operator, "ForAnyValue:"):
		q.Context[f.key] = policy.Values{expand(f.value, 600), expand(f.value, 601), value}
	case f.key == "aws:EpochTime":
		// An edge derives both keys from Request.Time.
		q.Context["aws:CurrentTime"] = policy.Values{value}
	default:
		q.Context[expand(f.key, entry)] = policy.Values{value}
	}
}
