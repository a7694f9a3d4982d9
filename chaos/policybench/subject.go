package policybench

import (
	"cmp"
	"fmt"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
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
	name     string
	text     []byte
	doc      *policy.Document
	identity bool
}

// NewPolicy prepares a valid document for measuring. The name identifies the policy in messages.
func NewPolicy(name string, doc *policy.Document, kind policy.Kind) (*Policy, error) {
	text, err := doc.MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Policy{name: name, text: text, doc: doc, identity: kind == policy.IdentityPolicy}, nil
}

// IsIdentity reports whether the policy is attached to users and roles.
func (f *Policy) IsIdentity() bool { return f.identity }

// RequestError reports a request that cannot be built.
type RequestError struct {
	// Position is the index of the request among the given or generated requests.
	Position int
	Err      error
}

func (e *RequestError) Error() string { return fmt.Sprintf("request %d: %v", e.Position, e.Err) }

// newSubjects returns a subject for each of c.Policies, or else for each built-in workload. The subjects of c.Policies
// share their other policies and their requests.
func (c *Config) newSubjects() (subjects []*subject, err error) {
	if len(c.Policies) == 0 {
		return builtInSubjects(c.Workloads)
	}
	queries := c.Requests
	if len(queries) == 0 {
		if queries, err = c.generateRequests(); err != nil {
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

// examine decides each request once, and fills in s.facts. It returns an error if the measurement would be
// misleading: if a request contradicts --bind, or if no request reaches one of the policies. requests is the
// name of the file with the requests.
func (s *subject) examine(requests string) error {
	bound, err := s.compile(s.known)
	if err != nil {
		return err
	}
	a := &s.facts
	for _, f := range append([]*Policy{s.main, s.endpoint}, s.identities...) {
		if f != nil {
			a.Statements += f.doc.Statements()
			a.Size += f.doc.Size()
		}
	}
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
