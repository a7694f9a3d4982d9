// Package workload provides policies and matching traffic for the benchmarks of package policy.
package workload

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Workload is a benchmark policy together with requests to evaluate against it. The same name always
// produces the same Workload.
type Workload struct {
	Name string
	// Description says in a few words what the policy contains.
	Description string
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

// catalog lists the workloads. fill adds a workload's requests to the traffic, and returns its policy.
var catalog = []struct {
	name, description string
	fill              func(*traffic) []byte
}{
	{"W1", "one allowed endpoint", oneEndpoint},
	{"W2", "20 mixed statements", estate},
	{"W3-100", "100 tenants' paths", func(t *traffic) []byte { return tenants(t, 100) }},
	{"W3-1000", "1,000 tenants' paths", func(t *traffic) []byte { return tenants(t, 1000) }},
	{"W3-10000", "10,000 tenants' paths", func(t *traffic) []byte { return tenants(t, 10_000) }},
	{"W4", "1,000 address ranges", networks},
	{"W5", "1,000 endpoints", endpoints},
	{"W6", "200 callers, wildcards", callers},
	{"W7", "25 user agent patterns", blockedAgents},
	{"W8", "25 role ARN patterns", signOnRoles},
	{"W9", "75 route patterns", anyStageRoutes},
	{"W10", "25 routes, variables", tenantRoutes},
	{"W11", "25 tags in any case", teamTags},
	{"W12", "25 time windows", timeWindows},
}

// Names lists all workloads.
func Names() (names []string) {
	for _, entry := range catalog {
		names = append(names, entry.name)
	}
	return names
}

// New returns the workload with this name, and an error for an unknown name.
func New(name string) (*Workload, error) {
	i := slices.Index(Names(), name)
	if i < 0 {
		return nil, fmt.Errorf("workload %q: not one of %s", name, strings.Join(Names(), ", "))
	}
	t := newTraffic(name)
	document := catalog[i].fill(t)
	return &Workload{Name: name, Description: catalog[i].description, Document: document, Queries: t.queries, Probes: t.probes}, nil
}
