package policybench

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/display/wording"
)

// This file provides the requests and policies that policy bench measures when none are given.

// These constants limit the work of generating one benchmark request per policy statement (see reach),
// which costs a policy comparison of about a millisecond each. maxReached limits the statements that get a
// request. maxDenies limits the Deny statements that a request avoids from the start, and also those that are
// added later. reachBudget limits the work of one comparison.
const (
	maxReached  = 500
	maxDenies   = 20
	reachBudget = 5_000_000
)

// reach generates, for each statement of a policy, a request that the statement applies to. It finds the
// request by comparing policies with and without the statement. For a long policy, it samples evenly spaced
// statements. missed counts the statements that no API request can reach. All requests have the
// values that options fix.
func reach(f *Policy, options diff.Options) (queries []*policy.Query, missed int, err error) {
	list, err := f.split()
	if err != nil {
		return nil, 0, err
	}
	whole, err := f.compile()
	if err != nil {
		return nil, 0, err
	}
	denies := f.withEffect(policy.ExplicitDeny)
	denies = denies[:min(len(denies), maxDenies)]
	// only returns a request that is decided by a policy consisting of just the given statements.
	only := func(statements ...int) (*policy.Query, error) {
		part, err := list.only(statements...)
		if err != nil {
			return nil, err
		}
		result, err := diff.Compare(nil, part, options)
		switch {
		case err != nil:
			return nil, err
		case result.NewlyAllowed != nil:
			return &result.NewlyAllowed.Request, nil
		case result.NewlyExplicit != nil && len(statements) == 1:
			return &result.NewlyExplicit.Request, nil
		}
		return nil, nil
	}
	step := max(1, (len(list.Statement)+maxReached-1)/maxReached)
	allows := f.withEffect(policy.Allow)
	for i := range list.Statement {
		// The sample always includes an Allow statement.
		if i%step != 0 && (len(allows) == 0 || i != allows[0]) {
			continue
		}
		var q *policy.Query
		// Prefer a request that no Deny statement matches.
		for slices.Contains(allows, i) && len(denies) > 0 {
			if q, err = only(append([]int{i}, denies...)...); err != nil {
				return nil, 0, err
			}
			deny, denied := deniedBy(whole, q)
			if !denied || len(denies) == 2*maxDenies {
				break
			}
			denies = append(denies, deny)
		}
		if q == nil {
			if q, err = only(i); err != nil {
				return nil, 0, err
			}
		}
		if q == nil {
			missed++
			continue
		}
		addGiven(q, options.Given)
		queries = append(queries, q)
	}
	if len(denies) == 0 && len(queries) > 0 {
		queries = append(queries, unmatched(whole, queries[0], options)...)
	}
	return queries, missed, nil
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
	context := maps.Clone(given.Context)
	for name, values := range q.Context {
		if key, isKey := policy.LookupKey(name); !isKey || given.Context[key.String()] == nil {
			context[name] = values
		}
	}
	q.Context = context
}

// generateRequests returns requests that reach the statements of the policies. Policies that are compared are
// each measured with all of these requests.
func (c *Config) generateRequests() (all []*policy.Query, err error) {
	options := c.Binding.searchOptions()
	for _, f := range c.Policies {
		queries, missed, err := reach(f, options)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: make requests: %w", f.name, err)
		case len(queries) == 0 && options.Given != nil:
			return nil, fmt.Errorf("%s: no request with the values of --bind reaches any statement; name requests with --requests", f.name)
		case len(queries) == 0:
			return nil, fmt.Errorf("%s: no request to an API reaches any statement; name requests with --requests", f.name)
		case missed > 0:
			c.Logf("%s: no request was found that reaches %s", f.name, wording.Counted(missed, "statement"))
		}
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
