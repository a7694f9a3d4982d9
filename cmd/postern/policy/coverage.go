package policy

import (
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/evidence"
)

// coverage begins the result of policy bench. It checks that the requests are possible, and lists what a measurement
// with them does not cover.
func (c *benchCmd) coverage(g *cli.Globals, subjects []*subject) evidence.Result {
	var result evidence.Result
	switch {
	case c.Requests != "":
		found := newMistakes(g, c.Requests, documentsOf(subjects)...)
		for i, q := range subjects[0].queries {
			found.check(i, q)
		}
		found.require(&result)
		result.Exclude("Requests other than those in %s can take longer.", c.Requests)
	case len(c.Policy) > 0:
		result.Exclude("The requests were generated, and real requests can take longer. Pass real requests with --requests.")
	}
	if c.MaxSlowdown == nil && c.MaxTime == nil {
		result.Exclude("No limit was checked. Set a limit with --max-time or --max-slowdown.")
	}
	if len(c.Bind) > 0 {
		result.Exclude("An edge can be slower, because it binds only the action, the stage, the region, the endpoint and its VPC.")
	}
	result.Exclude("The times exclude building requests, verifying signatures and compiling policies.")
	return result
}

// documentsOf returns all policies of the subjects.
func documentsOf(subjects []*subject) (docs []*policy.Document) {
	for _, s := range subjects {
		for _, f := range append([]*policyFile{s.main, s.endpoint}, s.identities...) {
			if f != nil {
				docs = append(docs, f.doc)
			}
		}
	}
	return docs
}
