package policybench

import (
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// programs are the compiled policies of a subject.
type programs struct {
	main       *policy.Program
	endpoint   *policy.Program
	identities []*policy.Program
}

// bind specializes the main policy and the endpoint policy. Like an edge, it never specializes a caller's policies.
func (p *programs) bind(known *policy.Known) programs {
	return programs{main: p.main.Bind(known), endpoint: p.endpoint.Bind(known), identities: p.identities}
}

// call is a request that is ready to be decided.
type call struct {
	request *policy.Request
	// sameAccount is true if the caller belongs to the account of the API.
	sameAccount bool
}

func newCall(q *policy.Query) (call, error) {
	r, err := q.Request()
	if err != nil {
		return call{}, err
	}
	c := call{request: r}
	if r.Principal != nil {
		// The account is the fifth part of an ARN.
		parts := strings.SplitN(string(r.Resource), ":", 6)
		c.sameAccount = len(parts) == 6 && parts[4] == r.Principal.Account
	}
	return c, nil
}

// alone returns the main policy if it is the only policy, and otherwise nil.
func (p *programs) alone() *policy.Program {
	if p.endpoint != nil || len(p.identities) > 0 {
		return nil
	}
	return p.main
}

// decide returns the decision on a request, and stores the decisions of the single policies in c.
func (p *programs) decide(r call, c *policy.Combination) policy.Effect {
	if p.alone() == nil {
		return p.combine(r, c)
	}
	c.Resource = p.main.Verdict(r.request)
	return c.Resource.Effect
}

// combine evaluates the policies in the order in which an edge does, and likewise skips the remaining
// policies after a denial. It treats a request with a principal as a signed call of an AWS_IAM method, and
// any other request as a call of a method without authorization.
func (p *programs) combine(r call, c *policy.Combination) policy.Effect {
	c.Resource = p.main.Verdict(r.request)
	if _, open := c.Gate(); open && p.endpoint != nil {
		c.Endpoint = p.endpoint.Verdict(r.request)
	}
	caller := r.request.Principal
	if _, open := c.Gate(); !open || caller == nil {
		return c.Outcome().Effect
	}
	c.Auth = policy.AuthIAM
	c.SameAccount = r.sameAccount
	c.Root = caller.Type == policy.TypeAccount
	if c.Root {
		// A root user has no identity policies, and needs none.
		c.Identity = policy.Verdict{Attached: true, Decision: policy.Decision{Effect: policy.Allow, Statement: -1}}
	} else {
		c.Identity, _ = policy.Together(len(p.identities), func(i int) *policy.Program { return p.identities[i] }, r.request)
	}
	return c.Outcome().Effect
}

// Combined decides requests under a resource policy together with other policies, as a benchmark does.
type Combined struct{ programs programs }

// Combine compiles the policies. endpoint may be nil.
func Combine(main, endpoint *Policy, identities []*Policy) (*Combined, error) {
	compiled, err := (&subject{endpoint: endpoint, identities: identities}).compile(main)
	return &Combined{programs: compiled}, err
}

// Decide returns the decision on a request, and the kind of policy that has made it.
func (c *Combined) Decide(q *policy.Query) (policy.Outcome, error) {
	r, err := newCall(q)
	if err != nil {
		return policy.Outcome{}, err
	}
	var combination policy.Combination
	c.programs.combine(r, &combination)
	return combination.Outcome(), nil
}
