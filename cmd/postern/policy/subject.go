package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
)

// subject is what policy bench measures: a policy, any policies that are evaluated together with it, and
// requests. It also collects the results.
type subject struct {
	// name identifies the subject in saved runs. It is empty if the user gave one policy.
	name string
	main *policyFile
	// endpoint is the VPC endpoint policy, or nil.
	endpoint   *policyFile
	identities []*policyFile
	// known contains the values of --bind, or is nil.
	known   *policy.Known
	queries []*policy.Query

	// facts is the part of the result that does not depend on the runs.
	facts benchJSON
	// clock is the cost of reading the clock twice.
	clock time.Duration
	// compileNS contains the compile time of each run.
	compileNS []float64
	series    []*series
}

// policyFile is a valid policy.
type policyFile struct {
	name     string
	text     []byte
	doc      *policy.Document
	identity bool
}

// subjects reads the policies and requests that the flags name, and checks them.
func (c *benchCmd) subjects(g *cli.Globals) (subjects []*subject, err error) {
	if len(c.Policy) == 0 {
		subjects, err = builtIn()
	} else {
		subjects, err = c.fromFiles(g)
	}
	if err != nil {
		return nil, err
	}
	for _, s := range subjects {
		if err := s.examine(c.Requests); err != nil {
			return nil, err
		}
		s.clock = clockCost()
		for _, p := range c.Processors {
			if !slices.ContainsFunc(s.series, func(other *series) bool { return other.processors == p }) {
				s.series = append(s.series, &series{processors: p})
			}
		}
	}
	return subjects, nil
}

// fromFiles returns a subject for each --policy. The subjects share their other policies and their requests.
func (c *benchCmd) fromFiles(g *cli.Globals) (subjects []*subject, err error) {
	var shared subject
	if shared.known, err = parseBind(c.Bind); err != nil {
		return nil, err
	}
	mains, err := c.loadFiles(g, c.Policy...)
	if err != nil {
		return nil, err
	}
	if c.EndpointPolicy != "" {
		files, err := kindFlag{Kind: "endpoint"}.loadFiles(g, c.EndpointPolicy)
		if err != nil {
			return nil, err
		}
		shared.endpoint = files[0]
	}
	if shared.identities, err = (kindFlag{Kind: "identity"}).loadFiles(g, c.IdentityPolicy...); err != nil {
		return nil, err
	}
	switch {
	case c.Requests != "":
		shared.queries, err = loadQueries(g, c.Requests)
	case c.combines():
		// A request that is generated for one policy is usually denied by another, which skips the remaining policies.
		err = cli.Usagef("--endpoint-policy and --identity-policy need --requests, with requests that reach each policy")
	default:
		shared.queries, err = generate(g, mains, boundOptions(c.Bind, shared.known))
	}
	if err != nil {
		return nil, err
	}
	for i, f := range mains {
		if c.combines() && (f.identity || c.Kind == "endpoint") {
			return nil, cli.Usagef("%s: must be a resource policy, because it is combined with other policies", f.name)
		}
		s := shared
		s.main = f
		if len(mains) == 2 {
			s.name = []string{"policy=old", "policy=new"}[i]
			s.facts.Policy = f.name
		}
		subjects = append(subjects, &s)
	}
	return subjects, nil
}

// loadFiles reads policies of the flag's kind. It warns about the problems that load tolerates, such as the size.
func (f kindFlag) loadFiles(g *cli.Globals, names ...string) (files []*policyFile, err error) {
	for _, name := range names {
		program, err := f.load(g, name)
		if err != nil {
			return nil, err
		}
		doc := program.Document()
		problems, _ := doc.Validate(f.of(doc))
		for _, problem := range problems {
			cli.Fprintf(g.Stderr, "warning: %s: AWS would refuse this policy: %s\n", name, problem)
		}
		text, err := doc.MarshalJSON()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, &policyFile{name: name, text: text, doc: doc, identity: f.of(doc) == policy.IdentityPolicy})
	}
	return files, nil
}

// compile parses and compiles the policy. It returns nil for a nil policyFile, which means no policy.
func (f *policyFile) compile() (*policy.Program, error) {
	if f == nil {
		return nil, nil
	}
	doc, err := policy.ParseGeneral(f.text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	if f.identity {
		return policy.CompileIdentity(doc)
	}
	return policy.Compile(doc)
}

// compile parses and compiles all policies of the subject. Unless known is nil, it specializes the main
// policy and the endpoint policy for those values. Like an edge, it never specializes a caller's policies.
func (s *subject) compile(known *policy.Known) (p *programs, err error) {
	p = &programs{}
	if p.main, err = s.main.compile(); err != nil {
		return nil, err
	}
	if p.endpoint, err = s.endpoint.compile(); err != nil {
		return nil, err
	}
	for _, f := range s.identities {
		program, err := f.compile()
		if err != nil {
			return nil, err
		}
		p.identities = append(p.identities, program)
	}
	if known != nil {
		p.main = p.main.Bind(known)
		p.endpoint = p.endpoint.Bind(known)
	}
	return p, nil
}

// timeCompile compiles the subject repeatedly for about the given time, and records the median duration.
// It returns the programs that it compiled last.
func (s *subject) timeCompile(total time.Duration) (p *programs, err error) {
	var times []float64
	for began := time.Now(); p == nil || time.Since(began) < total; {
		start := time.Now()
		if p, err = s.compile(s.known); err != nil {
			return nil, err
		}
		times = append(times, float64(time.Since(start)))
	}
	s.compileNS = append(s.compileNS, median(times))
	return p, nil
}

// evaluated counts the requests for which each kind of policy is evaluated.
type evaluated struct {
	Resource int `json:"resource"`
	Endpoint int `json:"endpoint"`
	Identity int `json:"identity"`
}

// examine decides each request once, and fills in s.facts. It returns an error if the measurement would be
// misleading: if a request contradicts --bind, or if no request reaches one of the policies. requests is the
// name of the file with the requests.
func (s *subject) examine(requests string) error {
	bound, err := s.compile(s.known)
	if err != nil {
		return err
	}
	a := &s.facts
	for _, f := range append([]*policyFile{s.main, s.endpoint}, s.identities...) {
		if f != nil {
			a.Statements += f.doc.Statements()
			a.Size += f.doc.Size()
		}
	}
	a.Requests = len(s.queries)
	a.Bound = s.known != nil
	a.Decisions = map[string]int{}
	reached := evaluated{Resource: len(s.queries)}
	for i, q := range s.queries {
		r, err := newCall(q)
		if err != nil {
			return inFile(requests, i, err)
		}
		if s.known != nil {
			if why := s.known.Contradiction(r.request); why != "" {
				return fmt.Errorf("%s: request %d contradicts --bind: %s", cmp.Or(requests, "generated requests"), i, why)
			}
		}
		var c policy.Combination
		effect := bound.decide(r, &c)
		a.Decisions[jsonlines.Word(effect)]++
		if c.Endpoint.Attached {
			reached.Endpoint++
		}
		if c.Identity.Attached && !c.Root && len(s.identities) > 0 {
			reached.Identity++
		}
	}
	switch {
	case bound.alone() != nil:
		_, a.Constant = bound.main.Constant()
	case s.endpoint != nil && reached.Endpoint == 0:
		return cli.Usagef("%s: no request reaches the endpoint policy, because %s denies every request explicitly",
			requests, s.main.name)
	case len(s.identities) > 0 && reached.Identity == 0:
		return cli.Usagef("%s: no request reaches the identity policies; add a request that has a principal, "+
			"that the resource policy does not deny explicitly, and that the endpoint policy allows", requests)
	default:
		a.Evaluated = &reached
	}
	return nil
}

// programs are the compiled policies of a subject.
type programs struct {
	main       *policy.Program
	endpoint   *policy.Program
	identities []*policy.Program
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
