package edge

import (
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/policy"
)

// allowsEverything is the verdict of a policy that is assumed, such as that of a root user.
var allowsEverything = policy.Verdict{Attached: true, Decision: policy.Decision{Effect: policy.Allow, Statement: -1}}

// EvalCallerPolicies implements permission.Caller. It evaluates the policies of the request's signer for r. It returns
// false if the method did not authenticate the request with a signature.
func (q *request) EvalCallerPolicies(r *policy.Request) (policy.Combination, bool) {
	if q.probe != nil && q.probe.admitted && q.method.Auth == policy.AuthIAM {
		// The dry run assumes a caller who has all permissions.
		r.Principal = &policy.Principal{Account: q.api.Account}
		return policy.Combination{Auth: policy.AuthIAM, Identity: allowsEverything}, true
	}
	if q.caller == nil || q.method.Auth != policy.AuthIAM {
		return policy.Combination{}, false
	}
	r.SetPrincipal(&q.caller.Principal)
	c := policy.Combination{Auth: policy.AuthIAM, Root: q.caller.Root}
	if c.Root {
		c.Identity = allowsEverything
	} else {
		c.Identity, _ = compile.Decide(q.principal.Policies, r)
	}
	if len(q.principal.Boundary) > 0 {
		c.Boundary, _ = compile.Decide(q.principal.Boundary, r)
	}
	if s := q.caller.Session; s != nil && len(s.Policies) > 0 {
		c.Session, _ = compile.Decide(s.Policies, r)
	}
	return c, true
}
