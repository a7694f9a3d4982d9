package diff

import (
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
)

// Attachment says where the compared policies apply.
type Attachment struct {
	Kind policy.Kind
	// Authorizations lists the authorization types of the API's methods. An empty list stands for all types.
	Authorizations []policy.Auth
	// isOfDomain is set by ToDomainName.
	isOfDomain bool
}

// ToDomainName returns the Attachment of a private domain name's policy. Like an endpoint's policy, that policy must allow
// every call, whatever the method's authorization. Unlike an endpoint, a name without a policy admits nobody.
func ToDomainName() *Attachment {
	return &Attachment{Kind: policy.EndpointPolicy, isOfDomain: true}
}

// ToAPI returns the Attachment of an API's resource policy.
func ToAPI(isPrivate bool, authorizations ...policy.Auth) *Attachment {
	if isPrivate {
		return &Attachment{Kind: policy.PrivateResourcePolicy, Authorizations: authorizations}
	}
	return &Attachment{Kind: policy.ResourcePolicy, Authorizations: authorizations}
}

// appliesTo reports whether the rules of an edge describe the compared policies. The resource policies of other services combine
// with a caller's policies in the same way, but a bucket without a policy is not open.
func (a *Attachment) appliesTo(g *given, lacksPolicy bool) bool {
	if a == nil || g.attached || g.scope == roleAssumptions {
		return false
	}
	return g.scope == apiCalls || a.Kind == policy.EndpointPolicy || !lacksPolicy
}

// grade orders the decisions of a policy. A higher grade admits every caller whom a lower grade admits.
type grade uint8

const (
	denied grade = iota
	unmentioned
	// allowedByAccount, allowedDirectly and allowedByName differ in how the statement's Principal matches the caller.
	allowedByAccount
	allowedDirectly
	allowedByName
	// noPolicy is not part of the order.
	noPolicy
)

var verdicts = [...]policy.Verdict{
	denied:           {Attached: true, Decision: policy.Decision{Effect: policy.ExplicitDeny}},
	unmentioned:      {Attached: true, Decision: policy.Decision{Effect: policy.Silent}},
	allowedByAccount: {Attached: true, Decision: policy.Decision{Effect: policy.Allow, Delegated: true}},
	allowedDirectly:  {Attached: true, Decision: policy.Decision{Effect: policy.Allow}},
	allowedByName:    {Attached: true, Decision: policy.Decision{Effect: policy.Allow}},
	noPolicy:         {},
}

// circumstance holds everything that decides a request besides the compared policy.
type circumstance struct {
	policy.Combination
	// text describes the circumstance for Witness.When.
	text string
}

// circumstances lists the cases that a resource policy can tell apart, the simplest first.
var circumstances = []circumstance{
	{Combination: policy.Combination{Auth: policy.AuthNone}},
	{Combination: policy.Combination{Auth: policy.AuthCognito}},
	{Combination: policy.Combination{Auth: policy.AuthJWT}},
	{policy.Combination{Auth: policy.AuthIAM, Identity: verdicts[allowedDirectly]},
		"the method has AWS_IAM, and the caller is from another account"},
	{policy.Combination{Auth: policy.AuthIAM, SameAccount: true},
		"the method has AWS_IAM, and the caller is from the API's account, without an Allow of its own"},
	{policy.Combination{Auth: policy.AuthIAM, SameAccount: true, Identity: verdicts[allowedDirectly]},
		"the method has AWS_IAM, and the caller's own policies allow the call"},
	{policy.Combination{Auth: policy.AuthIAM, SameAccount: true, Boundary: verdicts[unmentioned]},
		"the method has AWS_IAM, and the caller's permissions boundary or session policy omits the call"},
	{policy.Combination{Auth: policy.AuthCustom, Identity: verdicts[allowedDirectly]},
		"the method's Lambda authorizer allows the call"},
	{policy.Combination{Auth: policy.AuthCustom},
		"the method's Lambda authorizer neither allows nor denies the call"},
}

// circumstances returns the cases that can occur.
func (a *Attachment) circumstances() []circumstance {
	if a.Kind == policy.EndpointPolicy {
		return circumstances[:1]
	}
	return slices.DeleteFunc(slices.Clone(circumstances), func(c circumstance) bool {
		return len(a.Authorizations) > 0 && !slices.Contains(a.Authorizations, c.Auth)
	})
}

// admits asks the code of the edges whether a request with a grade gets in.
func (a *Attachment) admits(c circumstance, g grade) bool {
	if a.isOfDomain && g == noPolicy {
		return false
	}
	if a.Kind == policy.EndpointPolicy {
		c.Endpoint = verdicts[g]
	} else {
		c.Private = a.Kind == policy.PrivateResourcePolicy
		c.Resource = verdicts[g]
		c.Named = g == allowedByName
	}
	return c.Outcome().Allowed()
}

// admitted is like admits, but returns the formula of all requests that get in.
func (a *Attachment) admitted(c circumstance, r ruling) *formula {
	if r.isAbsent {
		return truth(a.admits(c, noPolicy))
	}
	for g, allow := range []*formula{never, always, some(r.allow...), some(r.direct...), some(r.named...)} {
		if a.admits(c, grade(g)) {
			return all(allow, not(r.denies()))
		}
	}
	return never
}

// callerClass is what a circumstance needs to know about a caller. isOwn means the API's account.
type callerClass struct{ isAnonymous, isRoot, isOwn *formula }

// canMeet returns whether a caller can be in a circumstance.
func (g *given) canMeet(c circumstance, caller callerClass) *formula {
	switch {
	case g.attachment.Kind == policy.EndpointPolicy:
		return always
	case c.Auth != policy.AuthIAM:
		return caller.isAnonymous
	}
	hasAccount := caller.isOwn
	if !c.SameAccount {
		hasAccount = not(caller.isOwn)
	}
	return all(
		not(caller.isAnonymous),
		some(truth(len(g.apiAccount()) == 0), hasAccount),
		// A root user always has an Allow of its own.
		some(truth(c.Identity.Attached), not(caller.isRoot)),
	)
}

// apiAccount returns the API's account, or an empty list if that account is unknown.
func (g *given) apiAccount() []string { return g.context["aws:resourceaccount"] }

// gains returns the goals of a search for a request that gets in under the policy to, but not under the policy from.
func (p *problem) gains(from, to ruling) []*formula {
	at := p.given.attachment
	caller := callerClass{holds(p.anonymous()), p.kind("root"), p.fact("aws:principalaccount", p.given.apiAccount())}
	// Most circumstances have the same formula, which the search should examine only once.
	var changes []*formula
	callers := map[string][]*formula{}
	for _, c := range at.circumstances() {
		change := all(at.admitted(c, to), not(at.admitted(c, from)))
		key := string(change.key(nil))
		if callers[key] == nil {
			changes = append(changes, change)
		}
		callers[key] = append(callers[key], p.given.canMeet(c, caller))
	}
	for i, change := range changes {
		changes[i] = all(change, some(callers[string(change.key(nil))]...))
	}
	if from.isAbsent || to.isAbsent {
		return []*formula{some(changes...)}
	}
	added := slices.Concat(to.changedAllow, unlike(to.direct, slices.Concat(from.direct, to.changedAllow)), unlike(to.named, from.named))
	return []*formula{some(append(added, from.changedDeny...)...), some(changes...)}
}

// circumstanceOfGain returns the first circumstance in which a caller gets in with the grade to, but not with the grade from.
func (g *given) circumstanceOfGain(p *policy.Principal, from, to grade) (c circumstance, found bool) {
	caller := callerClass{always, never, never}
	if p != nil {
		caller = callerClass{never, truth(p.Type == policy.TypeAccount), truth(slices.Contains(g.apiAccount(), p.Account))}
	}
	for _, c := range g.attachment.circumstances() {
		if g.canMeet(c, caller).kind == isTrue && g.attachment.admits(c, to) && !g.attachment.admits(c, from) {
			return c, true
		}
	}
	return circumstance{}, false
}
