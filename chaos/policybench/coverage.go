package policybench

import (
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// describeCoverage lists what a measurement with the subjects' requests does not cover.
func (c *Config) describeCoverage(result *evidence.Result, subjects []*subject) {
	switch {
	case c.RequestsFile != "":
		c.excludeUnreached(result, subjects)
		result.AddLimit("Requests other than those in %s can take longer.", c.RequestsFile)
	case len(c.Policies) > 0:
		result.AddLimit("The requests were generated, and real requests can take longer. Pass real requests with --requests.")
		excludeForeignRequests(result, subjects)
	}
	for _, s := range subjects {
		c.describeSubject(result, s)
	}
	if !c.hasLimit() {
		result.AddLimit("No limit was checked. Set a limit with --max-time or --max-slowdown.")
	}
	if len(c.Binding.values) > 0 {
		result.Exclude("An edge can be slower, because it binds only the action, the stage, the region, the endpoint and its VPC.")
	}
	result.AddLimit("The times exclude building requests, verifying signatures and compiling policies.")
}

// describeSubject lists what was left out for one policy or workload.
func (c *Config) describeSubject(result *evidence.Result, s *subject) {
	name := s.main.name
	if unreached := s.main.unreached; len(unreached) > 0 {
		result.Exclude("No request was found that reaches %s of %s.", s.main.nameStatements(unreached), name)
	}
	for _, class := range []Class{Allowed, Denied} {
		if len(s.members(class)) == 0 {
			result.Exclude("No request is %s by %s, so the time of such requests was not measured.", class, name)
		}
	}
	if c.hasLimit() && c.generates() && s.known == nil && len(s.members(Allowed)) == 0 && len(s.main.withEffect(policy.Allow)) > 0 {
		result.Require("An allowed request was measured for %s", name).
			Miss("%s allows none of the generated requests; pass an allowed request with --requests.", name)
	}
	if s.facts.Specialized > 0 {
		result.AddLimit("Signed requests can take longer, because an edge specializes policies only for anonymous requests.")
	}
	if s.tooManyVariants {
		result.Exclude("An edge can be faster, because the requests name too many APIs and stages to prepare %s for each.", name)
	}
	if s.unscreened > 0 {
		result.Exclude("The cost of the last %s of %s was not measured; raise --for above %v.",
			wording.Counted(s.unscreened, "statement"), name, max(leastScreening, c.Duration))
	}
}

// excludeForeignRequests names the policies whose time is mostly that of requests which were generated for other policies.
func excludeForeignRequests(result *evidence.Result, subjects []*subject) {
	for _, s := range subjects {
		unmatched := s.facts.Decisions[jsonlines.Word(policy.Silent)]
		if len(subjects) > 1 && unmatched > s.facts.Requests/2 {
			result.Exclude("%s can take longer for its own requests, because %d of the %d shared requests match none of its statements.",
				s.main.name, unmatched, s.facts.Requests)
		}
	}
}

// excludeUnreached names the statements whose cost the requests do not measure, such as those for another stage.
func (c *Config) excludeUnreached(result *evidence.Result, subjects []*subject) {
	const maxComparisons = 10_000_000
	var requests []*policy.Request
	seen := map[[2]string]bool{}
	for _, q := range subjects[0].queries {
		key := [2]string{q.Resource, q.Principal}
		if r, err := q.Request(); err == nil && !seen[key] {
			seen[key] = true
			requests = append(requests, r)
		}
	}
	for _, s := range subjects {
		doc := s.main.doc
		if doc.Statements()*len(requests) > maxComparisons {
			result.Exclude("Whether the requests reach every statement of %s was not checked.", s.main.name)
			continue
		}
		unreached := doc.UnreachedStatements(requests)
		if c.hasLimit() && len(unreached) > 0 && len(unreached) == doc.Statements() {
			result.AddDoubt("unreached-policy", "No request matches a resource of %s, so its conditions were not measured. "+
				"Check the requests' API and stage.", s.main.name)
		} else if len(unreached) > 0 {
			result.Exclude("The cost of %s of %s, whose resources match no request: %s. Check the requests' API and stage.",
				wording.Counted(len(unreached), "statement"), s.main.name, s.main.nameStatements(unreached))
		}
	}
}

// Documents returns all policies that the benchmark evaluates.
func (b *Benchmark) Documents() (docs []*policy.Document) {
	for _, s := range b.subjects {
		for _, f := range s.policies() {
			docs = append(docs, f.doc)
		}
	}
	return docs
}
