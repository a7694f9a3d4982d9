package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/progress"
)

// workingClients returns the clients that can call a method, preflight requests aside.
func (r *review) workingClients() []clientAtStage {
	return slices.DeleteFunc(slices.Clone(r.result.clients), func(c clientAtStage) bool {
		return !slices.ContainsFunc(r.result.requests, func(request Request) bool {
			return !r.result.isPreflight(request.key()) && c.tallies[request.key()].summary().verdict.GetsThrough()
		})
	})
}

// findNarrowAccess reports a private stage that only imagined clients can call, and only under an unlikely condition.
func (r *review) findNarrowAccess() {
	working := r.workingClients()
	isDeployed := func(c clientAtStage) bool { return c.caller.kind != kindVPC }
	if !r.result.api.isPrivate || len(working) == 0 || slices.ContainsFunc(working, isDeployed) || r.hasLinkedCaller() {
		return
	}
	r.findRequiredGroup(working)
	for _, c := range r.callers {
		r.findStoppedZones(c, working)
	}
}

// findRequiredGroup reports a stage whose working clients all need a certain security group. That is a doubt if the group
// is an endpoint's own, which usually means that the group lacks a rule for the clients.
func (r *review) findRequiredGroup(working []clientAtStage) {
	k := noDeployedCaller
	var groups []string
	for _, c := range working {
		if len(c.Groups) == 0 {
			return
		}
		for _, id := range c.Groups {
			groups = appendDistinct(groups, r.labels.of(id))
			if !slices.ContainsFunc(r.network.endpoints, func(e *endpoint) bool { return e.hasGroup(id) }) {
				k = requiredGroup
			}
		}
	}
	usual := slices.DeleteFunc(r.mainAttempts(), func(a *attempt) bool { return len(a.client.Groups) > 0 })
	if example := furthest(usual); example != nil {
		summary := "Only a client with the security group " + progress.Names(groups, 3) + " can call the stage, and none is deployed."
		r.add(r.findingOf(k, example, summary))
	}
}

// findStoppedZones reports a VPC whose clients get through in one availability zone, and in no subnet of another.
func (r *review) findStoppedZones(vpc *caller, working []clientAtStage) {
	var zones []string
	for _, c := range working {
		if c.caller == vpc {
			zones = appendDistinct(zones, c.zone)
		}
	}
	if len(zones) != 1 {
		return
	}
	var stopped []*attempt
	for _, c := range r.result.clients {
		if c.caller == vpc && c.zone != zones[0] {
			for _, a := range c.attempts {
				// Equal clients share their attempts.
				own := *a
				own.client = c.client
				stopped = append(stopped, &own)
			}
		}
	}
	if example := furthest(stopped); example != nil {
		r.add(r.findingOf(oneZoneOnly, example, "The clients of "+vpc.String()+" get through only in "+zones[0]+". In another zone,"))
	}
}

// isPreflight reports whether the requests with a Request.key only precede others, as those of CORS do. Such requests
// do not show that anybody can use the stage.
func (s *stage) isPreflight(key string) bool {
	isOptions := func(key string) bool { return strings.HasPrefix(key, "OPTIONS ") }
	return isOptions(key) && slices.ContainsFunc(s.requests, func(r Request) bool { return !isOptions(r.key()) })
}

// mainAttempts returns the attempts that are no preflight requests.
func (r *review) mainAttempts() []*attempt {
	return slices.DeleteFunc(r.attempts(), func(a *attempt) bool { return r.result.isPreflight(a.request.key()) })
}
