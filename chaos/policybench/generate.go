package policybench

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/display/wording"
)

// This file provides the requests and policies that policy bench measures when none are given.

// These constants limit the work of generating one benchmark request per policy statement (see reach),
// which costs a policy comparison of about a millisecond each. maxReached limits the statements that get a
// request. maxDenies limits the Deny statements that a request tries to avoid. reachBudget limits the work
// of one comparison.
const (
	maxReached  = 500
	maxDenies   = 20
	reachBudget = 5_000_000
)

// reach generates, for each statement of a policy, a request that the statement applies to. It finds the
// request by comparing policies with and without the statement. For a long policy, it samples evenly spaced
// statements. missed counts the statements that no API request can reach. All requests have the
// values that options fix.
func reach(doc *policy.Document, options diff.Options) (queries []*policy.Query, missed int, err error) {
	text, err := doc.MarshalJSON()
	if err != nil {
		return nil, 0, err
	}
	var parts struct {
		Version   string          `json:"Version,omitempty"`
		Statement json.RawMessage `json:"Statement"`
	}
	if err := json.Unmarshal(text, &parts); err != nil {
		return nil, 0, err
	}
	var statements []json.RawMessage
	if json.Unmarshal(parts.Statement, &statements) != nil {
		statements = []json.RawMessage{parts.Statement}
	}
	var denies []json.RawMessage
	for i, s := range statements {
		if doc.View(i).Effect == policy.ExplicitDeny && len(denies) < maxDenies {
			denies = append(denies, s)
		}
	}
	// only returns a request that is decided by a policy consisting of just the given statements.
	only := func(statements ...json.RawMessage) (*policy.Query, error) {
		if parts.Statement, err = json.Marshal(statements); err != nil {
			return nil, err
		}
		text, err := json.Marshal(parts)
		if err != nil {
			return nil, err
		}
		part, err := policy.Parse(text)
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
	step := max(1, (len(statements)+maxReached-1)/maxReached)
	for i := 0; i < len(statements); i += step {
		var q *policy.Query
		// Prefer a request that no Deny statement matches.
		if doc.View(i).Effect == policy.Allow && len(denies) > 0 {
			if q, err = only(append([]json.RawMessage{statements[i]}, denies...)...); err != nil {
				return nil, 0, err
			}
		}
		if q == nil {
			if q, err = only(statements[i]); err != nil {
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
	return queries, missed, nil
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
		queries, missed, err := reach(f.doc, options)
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
	return all, nil
}
