package main

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/gaissmai/bart"
)

// newLimit returns the lower bound for the benchmark: a hand-optimized Go function for each workload's
// policy. The function does the least work that decides a request. It handles only the absent keys that can
// occur, and orders its tests in the best way. If the policy is a table of a thousand values, the function
// handles all policies of that shape.
//
// The function reads the same values as Postern, from an equally plain struct, and checks everything in the
// policy: the action, each part of the resource's ARN, and the conditions. Probe requests, which differ
// from an allowed request in one value, prove that no check is missing. The function neither reports which
// statement decided, nor reads the policy language.
//
// Workload W4 is the exception. Its function only looks up the address in a bart routing table, without
// action and resource, because that is the least that any engine must do for a thousand ranges. It is
// therefore not checked against the probes.
func newLimit(f *field) (*contender, error) {
	all, err := f.facts()
	if err != nil {
		return nil, err
	}
	allows, err := handwritten(f)
	if err != nil {
		return nil, err
	}
	c := &contender{name: nameLimit, decide: inTurn(all, len(f.workload.Queries), allows)}
	if f.name == "W4" {
		c.covers = make([]int, len(f.workload.Queries))
		for i := range c.covers {
			c.covers[i] = i
		}
	}
	return c, nil
}

func handwritten(f *field) (func(*facts) bool, error) {
	switch f.name {
	case "W1":
		return limitEndpoint, nil
	case "W2":
		return limitEstate, nil
	case "W3-100", "W3-1000", "W3-10000":
		return limitTenants(f.statements), nil
	case "W4":
		return limitNetworks(f.statements), nil
	case "W5":
		return limitEndpoints(f.statements), nil
	case "W6":
		return limitCallers(f.statements), nil
	case "W7":
		return limitAgents(f.statements), nil
	case "W8":
		return limitSignOn(f.statements), nil
	case "W9", "W10":
		return limitRoutes(f.statements, f.name == "W10"), nil
	case "W11":
		return limitTags(f.statements), nil
	case "W12":
		return limitWindows(f.statements), nil
	}
	return nil, fmt.Errorf("workload %s: nobody wrote a function for it", f.name)
}

// invokes checks what all policies have in common: the action, and the ARN up to
// the API.
func invokes(f *facts) bool {
	return f.Action == onlyAction && strings.HasPrefix(f.Resource, apiARN)
}

// limitEndpoint is the hand-optimized evaluator for the policy of workload W1.
func limitEndpoint(f *facts) bool {
	return f.SourceVpce == "vpce-09e3779bd8ef1b1de" && invokes(f)
}

// limitTenants returns the hand-optimized evaluator for workload W3, in which each statement names a
// different VPC endpoint.
func limitTenants(statements []statement) func(*facts) bool {
	prefixes := make(map[string]string, len(statements))
	for _, s := range statements {
		prefixes[s.conditions[0].values[0]] = strings.TrimSuffix(s.resources[0], "*")
	}
	return func(f *facts) bool {
		prefix, ok := prefixes[f.SourceVpce]
		// The prefix begins with the API's ARN, so this checks the API too.
		return ok && strings.HasPrefix(f.Resource, prefix) && f.Action == onlyAction
	}
}

// limitNetworks returns the hand-optimized evaluator for the policy of workload W4, a list of IP ranges.
func limitNetworks(statements []statement) func(*facts) bool {
	table := new(bart.Lite)
	for _, v := range statements[0].conditions[0].values {
		table.Insert(netip.MustParsePrefix(v))
	}
	return func(f *facts) bool { return table.Contains(f.VpcSourceIP) }
}

// limitEndpoints returns the hand-optimized evaluator for the policy of workload W5.
func limitEndpoints(statements []statement) func(*facts) bool {
	ids := make(map[string]struct{})
	for _, v := range statements[0].conditions[0].values {
		ids[v] = struct{}{}
	}
	return func(f *facts) bool {
		_, ok := ids[f.SourceVpce]
		return ok && invokes(f)
	}
}

// limitCallers returns the hand-optimized evaluator for workload W6. It uses the last segment of a
// request's path to narrow the policy's ten resource patterns down to at most two.
func limitCallers(statements []statement) func(*facts) bool {
	names := make(map[string]struct{})
	for _, v := range statements[0].principals {
		names[v] = struct{}{}
	}
	// between reports whether path contains a, and b after it.
	between := func(path, a, b string) bool {
		i := strings.Index(path, a)
		return i >= 0 && strings.Contains(path[i+len(a):], b)
	}
	return func(f *facts) bool {
		if _, ok := names[f.Principal]; !ok || !invokes(f) {
			return false
		}
		path := f.Resource[len(apiARN):]
		last := strings.LastIndexByte(path, '/')
		if last < 0 {
			return false
		}
		above, matched := path[:last], false
		switch path[last:] {
		case "/items":
			matched = between(above, "/GET/tenant-", "/orders/") || between(above, "/POST/tenant-", "/orders/") ||
				between(above, "/PUT/tenant-", "/carts/")
		case "/status":
			matched = between(above, "/GET/tenant-", "/orders/")
		case "/pdf", "/lines":
			matched = between(above, "/GET/tenant-", "/invoices/")
		case "/track":
			matched = between(above, "/GET/tenant-", "/shipments/")
		case "/label":
			matched = between(above, "/POST/tenant-", "/returns/")
		case "/level":
			matched = between(above, "/GET/region-", "/stock/")
		}
		if matched {
			return true
		}
		// Try the only resource pattern that ends in a wildcard.
		i := strings.Index(path, "/DELETE/tenant-")
		return i >= 0 && between(path[i+len("/DELETE/tenant-"):], "/carts/", "/items/")
	}
}
