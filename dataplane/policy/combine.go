package policy

// Auth is how a method authorizes its callers.
type Auth uint8

const (
	// AuthNone is the authorization type NONE, for which every caller is anonymous.
	AuthNone Auth = iota
	// AuthIAM is the authorization type AWS_IAM, for which callers sign their requests.
	AuthIAM
	AuthCustom  // CUSTOM: a Lambda authorizer answers with a policy
	AuthCognito // COGNITO_USER_POOLS: callers send a token, which is verified elsewhere
	AuthJWT     // JWT: policies combine as for AuthCognito
)

// AuthOf converts a method's authorizationType. An unknown type needs an authorizer, so that it opens nothing.
func AuthOf(authorizationType string) Auth {
	switch authorizationType {
	case "", "NONE":
		return AuthNone
	case "AWS_IAM":
		return AuthIAM
	case "COGNITO_USER_POOLS":
		return AuthCognito
	case "JWT":
		return AuthJWT
	}
	return AuthCustom
}

// Verdict is the decision of one policy. The zero Verdict means that the policy does not exist.
type Verdict struct {
	// Attached is true if the policy exists. For APIs and endpoints, having no policy differs from having a
	// policy in which no statement applies.
	Attached bool
	Decision
}

// Verdict evaluates a request for a Combination. A nil Program means that there
// is no policy.
func (p *Program) Verdict(r *Request) Verdict {
	return Verdict{Attached: p != nil, Decision: p.Eval(r)}
}

// Together evaluates n policies of a caller as if they were one policy: any Deny wins, then any Allow.
// v.Attached is true even if n is 0. at is the index of the policy that decided, or -1 if none did.
func Together(n int, program func(i int) *Program, r *Request) (v Verdict, at int) {
	v, at = Verdict{Attached: true, Decision: Decision{Statement: -1}}, -1
	for i := range n {
		d := program(i).Eval(r)
		if d.Effect <= v.Effect {
			continue
		}
		v.Decision, at = d, i
		if d.Effect == ExplicitDeny {
			break
		}
	}
	return v, at
}

// Combination holds the decisions of all policies on one request, from which Outcome computes the final
// decision. By default, the caller belongs to another account and has no policies. The zero value describes
// an anonymous call to a public API without policies.
type Combination struct {
	Auth Auth
	// Private is true if the API's type is PRIVATE, which means that the call came through a VPC endpoint.
	Private bool

	// For signed requests, SameAccount is true if the caller belongs to the API's account, and Root is true
	// if the caller is its account's root user. Root alone does not allow anything; set Identity to an
	// Allow for a root user.
	SameAccount, Root bool
	// Named is true if the resource policy allows the caller by its own ARN: that of a user, a role session
	// or a federated user (see CompileNamed). Such an Allow takes effect even if no statement of the
	// caller's permissions boundary or session policy applies. Named matters only in that case.
	Named bool
	// AccountGrants changes the meaning of an Allow whose Principal is a whole account. If it is true, such
	// an Allow is enough for the account's users and roles. Otherwise their own policies must also allow
	// the request (see Decision.Delegated).
	AccountGrants bool

	// Resource is the policy of the API, as deployed.
	Resource Verdict
	// Endpoint is the policy of the VPC endpoint. If it is not attached, the
	// default policy applies, which allows everything.
	Endpoint Verdict
	// Identity is the result of the caller's own policies with AuthIAM, or of the
	// authorizer's policy with AuthCustom; otherwise it is ignored.
	Identity Verdict
	// Boundary and Session are the caller's permissions boundary and session policy;
	// they are ignored except with AuthIAM. If not attached, they restrict nothing.
	Boundary, Session Verdict
}

// Source is the kind of policy that decided.
type Source uint8

const (
	// SourceNone means that the request was decided without any policy.
	SourceNone Source = iota
	SourceResource
	SourceEndpoint
	SourceIdentity
	SourceAuthorizer
	SourceBoundary
	SourceSession

	numSources
)

var sourceNames = [numSources]string{
	SourceNone:       "no policy",
	SourceResource:   "resource-based policy",
	SourceEndpoint:   "VPC endpoint policy",
	SourceIdentity:   "identity-based policy",
	SourceAuthorizer: "authorizer's policy",
	SourceBoundary:   "permissions boundary",
	SourceSession:    "session policy",
}

// String returns the kind of policy as named in messages to callers.
func (s Source) String() string { return sourceNames[s] }

// Outcome is the combined decision of all policies on a request.
type Outcome struct {
	// Effect is Allow, ExplicitDeny, or Silent for an implicit deny.
	Effect Effect
	// Source is the policy that decided the request: the policy that denied it, failed to allow it, or
	// allowed it. If the request needed an Allow from two policies and got both, Source is the resource
	// policy.
	Source Source
	// Statement is the index of the deciding statement in that policy, -1 if it
	// decided because no statement applies.
	Statement int
}

// Allowed reports whether the request is allowed.
func (o Outcome) Allowed() bool { return o.Effect == Allow }

// Suffix returns the end of the message about a denied call, after "User: … is
// not authorized to perform: … on resource: …"; it may be empty.
func (o Outcome) Suffix() string { return suffixes[o.Source][o.Effect] }

var suffixes = [numSources][ExplicitDeny + 1]string{
	SourceResource: {
		Silent:       " because no resource-based policy allows the execute-api:Invoke action",
		ExplicitDeny: " with an explicit deny in a resource-based policy",
	},
	SourceEndpoint: {
		Silent:       " because no VPC endpoint policy allows the execute-api:Invoke action",
		ExplicitDeny: " with an explicit deny in a VPC endpoint policy",
	},
	SourceIdentity: {
		Silent:       " because no identity-based policy allows the execute-api:Invoke action",
		ExplicitDeny: " with an explicit deny in an identity-based policy",
	},
	SourceAuthorizer: {
		ExplicitDeny: " with an explicit deny in an identity-based policy",
	},
	SourceBoundary: {
		Silent:       " because no permissions boundary allows the execute-api:Invoke action",
		ExplicitDeny: " with an explicit deny in a permissions boundary",
	},
	SourceSession: {
		Silent:       " because no session policy allows the execute-api:Invoke action",
		ExplicitDeny: " with an explicit deny in a session policy",
	},
}

// Gate performs the checks that don't depend on the caller's own policies. It denies the request if the
// resource policy explicitly denies it, or else if the endpoint policy does not allow it. No token is
// verified and no authorizer is called for such a request. If open is true, the request passed both checks,
// and the method Outcome must make the final decision.
func (c *Combination) Gate() (o Outcome, open bool) {
	switch {
	case c.Resource.denies():
		return c.Resource.toOutcome(SourceResource), false
	case c.Endpoint.Attached && !c.Endpoint.allows():
		return c.Endpoint.toOutcome(SourceEndpoint), false
	}
	return Outcome{}, true
}

// Outcome combines the decisions. It is a pure function and does not allocate.
func (c *Combination) Outcome() Outcome {
	o, open := c.Gate()
	switch {
	case !open:
		return o
	case c.Auth == AuthIAM:
		return c.iamOutcome()
	case c.Auth == AuthCustom:
		return c.authorizerOutcome()
	}
	// Only the resource policy decides. If there is no resource policy, a public API allows the request and
	// a private API denies it.
	switch {
	case !c.Resource.Attached && !c.Private:
		return Outcome{Effect: Allow, Statement: -1}
	case c.resourcePolicyGrants(false):
		return c.Resource.toOutcome(SourceResource)
	}
	return implicitDeny(SourceResource)
}

// authorizerOutcome combines the decisions for a Lambda authorizer. The authorizer's policy takes the place of the
// caller's own, and the caller is treated as a member of the API's account.
func (c *Combination) authorizerOutcome() Outcome {
	authorized := c.Identity.allows()
	switch {
	case c.Identity.denies():
		return c.Identity.toOutcome(SourceAuthorizer)
	case c.Private && !c.Resource.Attached:
		return implicitDeny(SourceResource)
	case c.resourcePolicyGrants(authorized):
		return c.Resource.toOutcome(SourceResource)
	case authorized:
		return c.Identity.toOutcome(SourceAuthorizer)
	}
	return implicitDeny(SourceAuthorizer)
}

func (c *Combination) iamOutcome() Outcome {
	own := c.Identity.allows()
	switch {
	case c.Identity.denies():
		return c.Identity.toOutcome(SourceIdentity)
	case c.Boundary.denies():
		return c.Boundary.toOutcome(SourceBoundary)
	case c.Session.denies():
		return c.Session.toOutcome(SourceSession)
	case c.Private && !c.Resource.Attached:
		return implicitDeny(SourceResource)
	}
	source := SourceResource
	switch granted := c.resourcePolicyGrants(own); {
	case !c.SameAccount:
		// Cross-account: both the caller's and the resource policy must allow. Here
		// an Allow that names the account is as good as one that names the caller.
		if !own {
			return implicitDeny(SourceIdentity)
		}
		if !c.Resource.allows() {
			return implicitDeny(SourceResource)
		}
	case granted && c.Named:
		// An Allow that names the caller's own ARN is independent of the caller's policies, so the boundary
		// and session policy don't limit it. They do limit an Allow for the caller's role or for everyone.
		return c.Resource.toOutcome(SourceResource)
	case granted:
	case own:
		source = SourceIdentity
	default:
		return implicitDeny(SourceIdentity)
	}
	switch {
	case c.Boundary.Attached && !c.Boundary.allows():
		return implicitDeny(SourceBoundary)
	case c.Session.Attached && !c.Session.allows():
		return implicitDeny(SourceSession)
	case source == SourceIdentity:
		return c.Identity.toOutcome(SourceIdentity)
	}
	return c.Resource.toOutcome(SourceResource)
}

// resourcePolicyGrants reports whether the resource policy alone allows a caller of
// the API's account. An Allow for the whole account does so only if the
// caller's own policies allow, too, or the caller is the root user.
func (c *Combination) resourcePolicyGrants(own bool) bool {
	return c.Resource.allows() && (!c.Resource.Delegated || own || c.Root || c.AccountGrants)
}

func (v *Verdict) allows() bool { return v.Attached && v.Effect == Allow }
func (v *Verdict) denies() bool { return v.Attached && v.Effect == ExplicitDeny }

// toOutcome converts one policy's verdict to the final Outcome of the request, and records s as the kind of policy
// that decided.
func (v *Verdict) toOutcome(s Source) Outcome {
	if v.Effect == Silent {
		return implicitDeny(s)
	}
	return Outcome{Effect: v.Effect, Source: s, Statement: v.Statement}
}

func implicitDeny(s Source) Outcome { return Outcome{Source: s, Statement: -1} }
