// Package workload provides policies and matching traffic for the benchmarks of package policy.
package workload

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Workload is a benchmark policy together with requests to evaluate against it. The same name always
// produces the same Workload.
type Workload struct {
	Name string
	// Document is the policy as it is stored: with full ARNs of one API.
	Document []byte
	// Queries holds distinct requests in random order, of which about half are allowed. They exercise every
	// statement and every value in the policy. Most of the denied requests differ only slightly from an
	// allowed request.
	Queries []*policy.Query
	// Probes holds a few requests that differ from an allowed request in one detail, such as the account or
	// the action. A real edge never sees such requests, but they show whether an evaluator checks
	// everything that the policy requires.
	Probes []*policy.Query
}

// queryCount is the length of Workload.Queries.
const queryCount = 10_000

// Names lists all workloads:
//
//	W1        one endpoint allowed, by two statements
//	W2        20 statements on endpoints, VPCs, addresses, callers and paths
//	W3-N      N statements, each of a path prefix and an endpoint
//	W4        one statement, 1,000 address ranges
//	W5        one statement, 1,000 endpoints
//	W6        one statement, 200 callers and 10 paths with inner wildcards
func Names() []string {
	return []string{"W1", "W2", "W3-100", "W3-1000", "W3-10000", "W4", "W5", "W6"}
}

// New returns the workload with this name, and an error for an unknown name.
func New(name string) (*Workload, error) {
	makers := map[string]func(*traffic) []byte{
		"W1":       oneEndpoint,
		"W2":       estate,
		"W3-100":   func(t *traffic) []byte { return tenants(t, 100) },
		"W3-1000":  func(t *traffic) []byte { return tenants(t, 1000) },
		"W3-10000": func(t *traffic) []byte { return tenants(t, 10_000) },
		"W4":       networks,
		"W5":       endpoints,
		"W6":       callers,
	}
	fill, ok := makers[name]
	if !ok {
		return nil, fmt.Errorf("workload %q: not one of %s", name, strings.Join(Names(), ", "))
	}
	t := newTraffic(name)
	return &Workload{Name: name, Document: fill(t), Queries: t.queries, Probes: t.probes}, nil
}
