package policybench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/usageerr"
)

// subject is what policy bench measures: a policy, any policies that are evaluated together with it, and
// requests. It also collects the results.
type subject struct {
	// name identifies the subject in saved runs. It is empty if the user gave one policy.
	name string
	main *Policy
	// endpoint is the VPC endpoint policy, or nil.
	endpoint   *Policy
	identities []*Policy
	// known contains the values of --bind, or is nil.
	known   *policy.Known
	queries []*policy.Query

	// sources contains the queries, ready to be decided.
	sources []source
	// variantOf and decided contain the variant and the decision of each request.
	variantOf []int
	decided   []Class
	variants  []variant
	// tooManyVariants is true if some requests are decided by a more general variant than at an edge.
	tooManyVariants bool
	// unscreened counts the statements that the search for costly statements had no time for.
	unscreened int

	// facts is the part of the result that does not depend on the runs.
	facts Summary
	// clock is the cost of reading the clock twice.
	clock time.Duration
	// compileNS contains the compile time of each run.
	compileNS []float64
	series    []*series
}

// Policy is a valid policy.
type Policy struct {
	// Owner is the ID of the API that stores the policy, if it is known.
	Owner string

	name string
	text []byte
	doc  *policy.Document
	kind policy.Kind
	// hasShortForm is true for a resource policy with a resource such as execute-api:/*.
	hasShortForm bool
	// unreached lists the statements for which no request could be generated.
	unreached []int
}

// NewPolicy prepares a valid document for measuring. The name identifies the policy in messages.
func NewPolicy(name string, doc *policy.Document, kind policy.Kind) (*Policy, error) {
	text, err := doc.MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f := &Policy{name: name, text: text, doc: doc, kind: kind}
	f.hasShortForm = f.changesWhenStored()
	return f, nil
}

// IsIdentity reports whether the policy is attached to users and roles.
func (f *Policy) IsIdentity() bool { return f.kind == policy.IdentityPolicy }

func (f *Policy) owned() diff.Owned { return diff.Owned{Document: f.doc, Owner: f.Owner} }

// RequestError reports a request that cannot be built.
type RequestError struct {
	// Position is the index of the request among the given or generated requests.
	Position int
	Err      error
}

func (e *RequestError) Error() string { return fmt.Sprintf("request %d: %v", e.Position, e.Err) }

// newSubjects returns a subject for each of c.Policies, or else for each built-in workload. The subjects of c.Policies
// share their other policies and their requests.
func (c *Config) newSubjects(ctx context.Context) (subjects []*subject, err error) {
	if len(c.Policies) == 0 {
		return builtInSubjects(c.Workloads)
	}
	queries := c.Requests
	if len(queries) == 0 {
		if queries, err = c.generateRequests(ctx); err != nil {
			return nil, err
		}
	}
	for i, f := range c.Policies {
		s := &subject{main: f, endpoint: c.Endpoint, identities: c.Identities, known: c.Binding.known, queries: queries}
		if len(c.Policies) > 1 {
			s.name = savedName(i)
			s.facts.Policy = f.name
		}
		subjects = append(subjects, s)
	}
	return subjects, nil
}

// savedName returns the name in saved runs for the policy at a position of a comparison.
func savedName(position int) string {
	switch position {
	case 0:
		return "policy=old"
	case 1:
		return "policy=new"
	}
	return fmt.Sprint("policy=new", position)
}

// compile parses and compiles the policy. It returns nil for a nil Policy, which means no policy.
func (f *Policy) compile() (*policy.Program, error) {
	if f == nil {
		return nil, nil
	}
	doc, err := policy.ParseGeneral(f.text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	return f.compileDocument(doc)
}

func (f *Policy) compileDocument(doc *policy.Document) (*policy.Program, error) {
	if f.IsIdentity() {
		return policy.CompileIdentity(doc)
	}
	return policy.Compile(doc)
}

// policies returns all policies of the subject.
func (s *subject) policies() []*Policy {
	return slices.DeleteFunc(append([]*Policy{s.main, s.endpoint}, s.identities...), func(f *Policy) bool { return f == nil })
}

// compile parses and compiles a form of the main policy and the subject's other policies, and applies --bind.
func (s *subject) compile(main *Policy) (p programs, err error) {
	if p.main, err = main.compile(); err != nil {
		return p, err
	}
	if p.endpoint, err = s.endpoint.compile(); err != nil {
		return p, err
	}
	for _, f := range s.identities {
		program, err := f.compile()
		if err != nil {
			return p, err
		}
		p.identities = append(p.identities, program)
	}
	if s.known != nil {
		p = p.bind(s.known)
	}
	return p, nil
}

// timeCompile compiles the subject for one API repeatedly for about the given time, and records the median duration.
// It returns the programs of each variant.
func (s *subject) timeCompile(total time.Duration) ([]programs, error) {
	main := s.main
	if len(s.variants) > 1 {
		main = main.storedBy(s.variants[1].stored)
	}
	var last programs
	var err error
	var times []float64
	for began := time.Now(); len(times) == 0 || time.Since(began) < total; {
		start := time.Now()
		if last, err = s.compile(main); err != nil {
			return nil, err
		}
		times = append(times, float64(time.Since(start)))
	}
	s.compileNS = append(s.compileNS, median(times))
	if len(s.variants) == 1 {
		return []programs{last}, nil
	}
	return s.compileVariants()
}

// examine decides each request once, and fills in s.facts. It returns an error if the measurement would be
// misleading: if a request contradicts --bind, or if no request reaches one of the policies. requests is the
// name of the file with the requests.
func (s *subject) examine(requests string) error {
	bound, err := s.compile(s.main)
	if err != nil {
		return err
	}
	a := &s.facts
	for _, f := range s.policies() {
		a.Statements += f.doc.Statements()
		a.Size += f.doc.Size()
	}
	s.variants = []variant{{}}
	a.Requests = len(s.queries)
	a.Bound = s.known != nil
	a.Decisions = map[string]int{}
	reached := Evaluated{Resource: len(s.queries)}
	for i, q := range s.queries {
		r, err := newCall(q)
		if err != nil {
			return &RequestError{Position: i, Err: err}
		}
		if s.known != nil {
			if why := s.known.Contradiction(r.request); why != "" {
				return fmt.Errorf("%s: request %d contradicts --bind: %s", cmp.Or(requests, "generated requests"), i, why)
			}
		}
		var c policy.Combination
		effect := bound.decide(r, &c)
		a.Decisions[jsonlines.Word(effect)]++
		s.decided = append(s.decided, classOf(effect))
		s.variantOf = append(s.variantOf, s.variantFor(q, r.request))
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
		return usageerr.Errorf("%s: no request reaches the endpoint policy, because %s denies every request explicitly",
			requests, s.main.name)
	case len(s.identities) > 0 && reached.Identity == 0:
		return usageerr.Errorf("%s: no request reaches the identity policies; add a request that has a principal, "+
			"that the resource policy does not deny explicitly, and that the endpoint policy allows", requests)
	default:
		a.Evaluated = &reached
	}
	return nil
}

// Document returns the parsed policy.
func (f *Policy) Document() *policy.Document { return f.doc }
