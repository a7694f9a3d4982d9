package policybench

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// The search for requests returns the shortest values that reach a statement, and omits all that it can. Such requests
// are decided much faster than real ones, so this file gives them typical values wherever no decision changes.

const (
	typicalPath    = "/customers/3f2b8c1e-7a4d-4e9b-b6c5-0d1f2a3b4c5d/items"
	typicalRole    = "storefront-production-ServiceRole-1A2B3C4D5E6F"
	typicalSession = "botocore-session-1767225600"
	// typicalText is the value of tags, and of other keys without an entry in typicalValues.
	typicalText = "storefront-production"
)

var typicalValues = map[policy.Key]string{
	policy.KeyUserAgent: "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) " +
		"Chrome/126.0.0.0 Safari/537.36",
	policy.KeyReferer:         "https://www.example.com/catalog/products/48213?utm_source=newsletter&page=2",
	policy.KeyCurrentTime:     "2026-06-17T12:34:56Z",
	policy.KeySecureTransport: "true",
	policy.KeySourceIP:        "203.0.113.177",
	policy.KeyVpcSourceIP:     "10.120.34.156",
	policy.KeySourceVpc:       "vpc-0a1b2c3d4e5f67890",
	policy.KeySourceVpce:      "vpce-0a1b2c3d4e5f67890",
	policy.KeyPrincipalOrgID:  "o-a1b2c3d4e5",
}

// realism edits generated requests.
type realism struct {
	programs []*policy.Program
	// bound contains the values of --bind, or is nil.
	bound *policy.Known
	// keys contains the condition keys that the policies use, in lower case.
	keys map[string]bool
	// signed is true if a policy depends on the caller.
	signed bool
}

func (c *Config) newRealism() (*realism, error) {
	m := &realism{bound: c.Binding.known, keys: map[string]bool{}}
	for _, f := range c.Policies {
		program, err := f.compile()
		if err != nil {
			return nil, err
		}
		m.programs = append(m.programs, program)
		if err := m.watchLastDeny(f); err != nil {
			return nil, err
		}
		for i := range f.doc.Statements() {
			m.noteStatement(f, i)
		}
	}
	if slices.ContainsFunc(c.Policies, (*Policy).testsAbsentSourceIP) {
		delete(m.keys, sourceIPKey)
	}
	return m, nil
}

// watchLastDeny keeps an edit from running into a later Deny, which the decision of the whole policy would not show.
func (m *realism) watchLastDeny(f *Policy) error {
	denies := f.withEffect(policy.ExplicitDeny)
	list, err := f.split()
	if err != nil || len(denies) < 2 {
		return err
	}
	slices.Reverse(denies)
	reversed, err := f.compilePart(list, denies...)
	m.programs = append(m.programs, reversed)
	return err
}

func (m *realism) noteStatement(f *Policy, i int) {
	statement := f.doc.View(i)
	m.signed = m.signed || statement.Principal == nil || !statement.Principal.Anyone
	for _, condition := range statement.Conditions {
		m.noteKey(condition.Key)
	}
	for _, key := range variablesOf(f.doc, i) {
		if !policy.IsAbsentVariable(key, f.kind) {
			m.noteKey(key)
		}
	}
}

func (m *realism) noteKey(key string) {
	if key == "aws:epochtime" {
		key = "aws:currenttime"
	}
	m.keys[key] = true
	m.signed = m.signed || describesCaller(key)
}

func describesCaller(key string) bool {
	return strings.HasPrefix(key, "aws:principal") || key == "aws:userid" || key == "aws:username"
}

// apply gives a request a typical caller, typical values of the keys that the policies use, and a typical path.
func (m *realism) apply(q *policy.Query) {
	api, _, _, isCall := splitResource(q.Resource)
	if q.Principal == "" && m.signed && isCall {
		session := "arn:" + api.Partition + ":sts::" + api.Account + ":assumed-role/" + typicalRole + "/" + typicalSession
		m.try(q, func(q *policy.Query) { q.Principal = session })
	}
	if kind, name, ok := strings.Cut(q.Principal, "/"); ok {
		m.lengthen(q, name, typicalRole, func(q *policy.Query, name string) { q.Principal = kind + "/" + name })
	}
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if q.Principal != "" || !describesCaller(key) {
			m.applyKey(q, spelling(q, key))
		}
	}
	if _, _, path, ok := splitResource(q.Resource); ok {
		method := strings.TrimSuffix(q.Resource, path)
		m.lengthen(q, path, typicalPath, func(q *policy.Query, path string) { q.Resource = method + path })
	}
}

func (m *realism) applyKey(q *policy.Query, name string) {
	key, isKey := policy.LookupKey(name)
	typical := typicalText
	if isKey {
		typical = typicalValues[key]
	}
	set := func(q *policy.Query, value string) { q.Context[name] = policy.Values{value} }
	switch values := q.Context[name]; {
	case typical == "" || len(values) > 1:
	case len(values) == 0:
		if !m.try(q, func(q *policy.Query) { set(q, typical) }) && (key == policy.KeyUserAgent || key == policy.KeyReferer) {
			m.lengthen(q, "", typical, set)
		}
	case !isKey || key == policy.KeyUserAgent || key == policy.KeyReferer:
		m.lengthen(q, values[0], typical, set)
		// A policy variable can require the same value in the path.
		current := q.Context[name][0]
		m.lengthen(q, current, typical, func(q *policy.Query, value string) {
			set(q, value)
			q.Resource = strings.TrimSuffix(strings.ReplaceAll(q.Resource+"/", "/"+current+"/", "/"+value+"/"), "/")
		})
	}
}

// lengthen pads a value to the length of a typical value, at the last position where the policies permit it. The
// padding is a part of the typical value or, if a policy objects to that text, a row of digits.
func (m *realism) lengthen(q *policy.Query, value, typical string, set func(*policy.Query, string)) {
	missing := len(typical) - len(value)
	if missing <= 0 {
		return
	}
	for _, padding := range []string{typical[len(value):], strings.Repeat("0123456789", missing)[:missing]} {
		for at := len(value); at >= 0; at-- {
			if m.try(q, func(q *policy.Query) { set(q, value[:at]+padding+value[at:]) }) {
				return
			}
		}
	}
}

// try edits a request, unless the result is invalid, contradicts --bind, or is decided by another statement.
func (m *realism) try(q *policy.Query, edit func(*policy.Query)) bool {
	edited := *q
	edited.Context = map[string]policy.Values{}
	maps.Copy(edited.Context, q.Context)
	edit(&edited)
	before, err := q.Request()
	if err != nil {
		return false
	}
	after, err := edited.Request()
	if err != nil || m.bound != nil && m.bound.Contradiction(after) != "" {
		return false
	}
	if slices.ContainsFunc(m.programs, func(p *policy.Program) bool { return p.Eval(before) != p.Eval(after) }) {
		return false
	}
	*q = edited
	return true
}
