package policybench

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
)

// This file provides the requests and policies that policy bench measures when none are given.

// These constants limit the work of generating one benchmark request per policy statement (see reach),
// which costs a policy comparison of about a millisecond each. maxReached limits the statements that get a
// request. maxDenies limits the Deny statements that a request avoids from the start, and also those that are
// added in each of maxAttempts. reachBudget limits the work of one comparison.
const (
	maxReached  = 500
	maxDenies   = 20
	maxAttempts = 8
	reachBudget = 5_000_000
	// reachBudgetPerByte adds to reachBudget, because the search visits every character of a long list.
	reachBudgetPerByte = 50_000
)

const sourceIPKey = "aws:sourceip"

// reach generates, for each statement of a policy, a request that the statement decides. For a long policy, it samples evenly
// spaced statements. All requests have the values that options fix. They get past the compared policies too, where they can.
func reach(
	ctx context.Context, f *Policy, options diff.Options, compared ...*Policy,
) (queries []*policy.Query, unreached []int, err error) {
	search, err := newRequestSearch(f, compared, f.withoutAbsentKeys(options))
	if err != nil {
		return nil, nil, err
	}
	whole, err := f.compile()
	if err != nil {
		return nil, nil, err
	}
	allows, denies := f.withEffect(policy.Allow), f.withEffect(policy.ExplicitDeny)
	step := max(1, (f.doc.Statements()+maxReached-1)/maxReached)
	isFirstOf := func(list []int, i int) bool { return len(list) > 0 && list[0] == i }
	for i := range f.doc.Statements() {
		if i%step != 0 && !isFirstOf(allows, i) && !isFirstOf(denies, i) {
			continue
		}
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		var avoided []int
		if slices.Contains(allows, i) {
			avoided = denies[:min(len(denies), maxDenies)]
		}
		q, err := search.findUnobstructed(i, avoided)
		if err != nil {
			return nil, nil, err
		}
		if deny, isDenied := deniedBy(whole, q); q == nil || isDenied && deny != i {
			unreached = append(unreached, i)
		} else {
			queries = append(queries, q)
		}
	}
	if len(denies) == 0 && len(queries) > 0 {
		queries = append(queries, unmatched(whole, queries[0], options)...)
	}
	return queries, unreached, nil
}

// testsAbsentSourceIP reports whether the policy tests aws:SourceIp, although its requests come through a VPC endpoint and lack that key.
func (f *Policy) testsAbsentSourceIP() bool {
	if f.kind != policy.PrivateResourcePolicy && f.kind != policy.EndpointPolicy {
		return false
	}
	for i := range f.doc.Statements() {
		if slices.ContainsFunc(f.doc.View(i).Conditions, func(c policy.ConditionView) bool { return c.Key == sourceIPKey }) {
			return true
		}
	}
	return false
}

// withoutAbsentKeys keeps a search from inventing values that no request has.
func (f *Policy) withoutAbsentKeys(options diff.Options) diff.Options {
	absent := map[string]policy.Values{}
	for i := range f.doc.Statements() {
		for _, key := range variablesOf(f.doc, i) {
			if policy.IsAbsentVariable(key, f.kind) {
				absent[key] = policy.Values{}
			}
		}
	}
	if f.testsAbsentSourceIP() {
		absent[policy.KeySourceIP.String()] = policy.Values{}
	}
	if len(absent) > 0 {
		given := *cmp.Or(options.Given, &policy.Query{})
		maps.Copy(absent, given.Context)
		given.Context = absent
		options.Given = &given
	}
	return options
}

// unmatched derives a request that no statement matches from an allowed request, if a simple change suffices.
func unmatched(p *policy.Program, allowed *policy.Query, options diff.Options) []*policy.Query {
	_, _, path, _ := splitResource(allowed.Resource)
	otherPath := *allowed
	otherPath.Resource = strings.TrimSuffix(allowed.Resource, path) + "unlisted"
	stranger := policy.Query{Action: allowed.Action, Resource: allowed.Resource}
	addGiven(&stranger, options.Given)
	for _, q := range []*policy.Query{&otherPath, &stranger} {
		r, err := q.Request()
		if err == nil && strings.HasPrefix(q.Resource, options.Under) && p.Eval(r).Effect == policy.Silent {
			return []*policy.Query{q}
		}
	}
	return nil
}

// withEffect returns the positions of the Allow or the Deny statements.
func (f *Policy) withEffect(effect policy.Effect) (positions []int) {
	for i := range f.doc.Statements() {
		if f.doc.View(i).Effect == effect {
			positions = append(positions, i)
		}
	}
	return positions
}

// deniedBy returns the Deny statement that applies to a request, which may be nil.
func deniedBy(p *policy.Program, q *policy.Query) (statement int, denied bool) {
	if q == nil {
		return 0, false
	}
	r, err := q.Request()
	if err != nil {
		return 0, false
	}
	decision := p.Eval(r)
	return decision.Statement, decision.Effect == policy.ExplicitDeny
}

// addGiven sets the condition keys of given in a generated request, which may lack the keys that its statement ignores.
func addGiven(q, given *policy.Query) {
	if given == nil {
		return
	}
	keys := maps.Clone(given.Context)
	for name, values := range q.Context {
		if key, isKey := policy.LookupKey(name); !isKey || given.Context[key.String()] == nil {
			keys[name] = values
		}
	}
	q.Context = keys
}

// generateRequests returns requests that reach the statements of the policies. Policies that are compared are
// each measured with all of these requests.
func (c *Config) generateRequests(ctx context.Context) (all []*policy.Query, err error) {
	options := c.Binding.searchOptions()
	if options.Under == "" && (options.Given == nil || options.Given.Resource == "") {
		// The requests for a source must go to the API of the deployed policy that it is compared with.
		for _, f := range c.Policies[1:] {
			options.Under = cmp.Or(options.Under, diff.DeployedAPI(c.Policies[0].owned(), f.owned()))
		}
	}
	for _, f := range c.Policies {
		queries, unreached, err := reach(ctx, f, options, c.Policies...)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: make requests: %w", f.name, err)
		case len(queries) == 0 && options.Given != nil:
			return nil, fmt.Errorf("%s: no request with the values of --bind reaches any statement; name requests with --requests", f.name)
		case len(queries) == 0 && f.testsAbsentSourceIP():
			return nil, fmt.Errorf("%s: no request reaches any statement, because aws:SourceIp is absent in calls through a VPC endpoint; "+
				"use aws:VpcSourceIp", f.name)
		case len(queries) == 0:
			return nil, fmt.Errorf("%s: no request to an API reaches any statement; name requests with --requests", f.name)
		}
		f.unreached = unreached
		all = append(all, queries...)
	}
	realism, err := c.newRealism()
	if err != nil {
		return nil, err
	}
	for _, q := range all {
		realism.apply(q)
	}
	return all, nil
}
