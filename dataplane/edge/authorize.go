package edge

import (
	"net/http"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/policy"
)

// checkResourceAndEndpointPolicies evaluates the policies that can refuse a request before the caller's own policies or an authorizer
// are consulted: the API's resource policy, the VPC endpoint's policy, and the policy of a private domain name. See
// dataplane/policy/DESIGN.md, "Combining policies".
func checkResourceAndEndpointPolicies(_ *Edge, q *request, r *http.Request) verdict {
	signed := q.method.Auth == policy.AuthIAM
	by := q.resourceAndEndpointPolicies()
	c := &q.policies
	c.Private, c.Resource = q.arrival.Private(), by.Resource.Verdict(&q.policy)
	if q.skipsResourcePolicy() {
		c.Resource = allowsEverything
	}
	q.evaluated = true
	if _, open := c.Gate(); open && by.Endpoint != nil {
		// If the VPC endpoint has its own policy, a signature is verified even when the method does not use
		// AWS_IAM, so that the endpoint's policy sees the caller. Any other Authorization header, such as a
		// bearer token, leaves the caller anonymous (API Gateway Developer Guide, "Use VPC endpoint
		// policies for private APIs in API Gateway"). The API's resource policy still treats all these
		// callers as anonymous.
		if !signed && (hasSignature(r) || q.hasProbeSigner()) {
			if v := q.verifySignature(r); v != allowed {
				q.evaluated = false
				return v
			}
			by = q.resourceAndEndpointPolicies()
		}
		c.Endpoint = by.Endpoint.Verdict(&q.policy)
	}
	if outcome, open := c.Gate(); !open {
		q.outcome = outcome
		return verdictForOutcome(outcome)
	}
	return q.checkDomainPolicies()
}

// authorize evaluates the caller's own policies, and combines the decisions of all policies.
func authorize(_ *Edge, q *request, _ *http.Request) verdict {
	if q.method.Auth == policy.AuthIAM {
		q.evalIdentityPolicies(&q.policies)
	}
	q.outcome = q.policies.Outcome()
	return verdictForOutcome(q.outcome)
}

// evalIdentityPolicies evaluates the caller's own IAM policies and stores their decisions in c.
func (q *request) evalIdentityPolicies(c *policy.Combination) {
	c.Auth = policy.AuthIAM
	c.SameAccount, c.Root = q.caller.Principal.Account == q.api.Account, q.caller.Root
	if c.Root {
		c.Identity = allowsEverything
	} else {
		c.Identity, q.decidingPolicy.identity = compile.Decide(q.principal.Policies, &q.policy)
	}
	if len(q.principal.Boundary) > 0 {
		c.Boundary, _ = compile.Decide(q.principal.Boundary, &q.policy)
	}
	if s := q.caller.Session; s != nil && len(s.Policies) > 0 {
		c.Session, q.decidingPolicy.session = compile.Decide(s.Policies, &q.policy)
	}
	// limited is true if the permissions boundary or the session policy has no statement that applies. This
	// is the only kind of denial that a resource policy can override, by naming the caller's own ARN.
	limited := c.Boundary.Attached && c.Boundary.Effect == policy.Silent || c.Session.Attached && c.Session.Effect == policy.Silent
	c.Named = limited && c.SameAccount && c.Resource.Effect == policy.Allow && q.stage.Names(&q.policy)
}

func verdictForOutcome(o policy.Outcome) verdict {
	if o.Allowed() {
		return allowed
	}
	pair, ok := denialsBySource[o.Source]
	switch {
	case !ok:
		// This is unreachable, because denialsBySource lists every kind of policy that the edge evaluates.
		return policySilent
	case o.Effect == policy.ExplicitDeny:
		return pair.deny
	}
	return pair.silent
}

var denialsBySource = map[policy.Source]struct{ deny, silent verdict }{
	policy.SourceResource:   {policyDeny, policySilent},
	policy.SourceEndpoint:   {endpointDeny, endpointSilent},
	policy.SourceIdentity:   {identityDeny, identitySilent},
	policy.SourceAuthorizer: {authorizerDeny, authorizerSilent},
	policy.SourceBoundary:   {boundaryDeny, boundarySilent},
	policy.SourceSession:    {sessionDeny, sessionSilent},
}

// resourceAndEndpointPolicies returns the compiled resource policy and VPC endpoint policy that apply to the request.
func (q *request) resourceAndEndpointPolicies() compile.Policies {
	if q.policy.Principal == nil {
		return q.stage.PoliciesFor(q.api, q.endpoint, q.vpc)
	}
	p := compile.Policies{Resource: q.stage.Policy}
	if q.endpoint != nil {
		p.Endpoint = q.endpoint.Policy
	}
	return p
}
