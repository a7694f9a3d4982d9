// Package policyedge measures what resource policies cost at a real edge. It implements `postern policy bench --edge`.
//
// A temporary cluster gets the APIs, VPC endpoints and callers that the requests name. The client acts as a trusted load
// balancer, and reports each request's endpoint and source address in a PROXY header, so it needs no privileges. The
// policies are deployed to the same stages in turn, so that nothing else differs between their runs.
package policyedge

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
)

// maxAlike limits the requests that get the same decisions, because each request has its own connections.
const maxAlike = 100

// Config describes a measurement.
type Config struct {
	Policies []Policy
	// Requests are generated if there are none.
	Requests []*policy.Query
	// Private requires a private API, even if the requests have public source addresses.
	Private bool
	// Duration is the time for each policy and group of requests. It is divided among the Rounds.
	Duration time.Duration
	Rounds   int
	// Progress is called after each run.
	Progress func(done, runs int)
}

// Policy is a resource policy, with the name that identifies it in the report.
type Policy struct {
	Name     string
	Document *policy.Document
}

// subject is a policy that is ready to be deployed.
type subject struct {
	name    string
	program *policy.Program
}

func newSubject(name string, text []byte) (*subject, error) {
	doc, err := policy.Parse(replacePlaceholders(text))
	if err != nil {
		return nil, fmt.Errorf("%s cannot be deployed: %w", name, err)
	}
	program, err := policy.Compile(doc)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be deployed: %w", name, err)
	}
	return &subject{name: name, program: program}, nil
}

// newReference returns the policy that allows, or else denies, every request.
func newReference(allows bool) (*subject, error) {
	const text = `{"Statement":{"Effect":%q,"Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}}`
	if allows {
		return newSubject("(allow all)", fmt.Appendf(nil, text, "Allow"))
	}
	return newSubject("(deny all)", fmt.Appendf(nil, text, "Deny"))
}

// allows reports whether an edge must serve a request, if the caller's own policies allow it.
func (s *subject) allows(r *policy.Request, apiAccount string) bool {
	c := policy.Combination{Resource: s.program.Verdict(r)}
	if r.Principal != nil {
		c.Auth = policy.AuthIAM
		c.SameAccount = r.Principal.Account == apiAccount
		c.Root = r.Principal.Type == policy.TypeAccount
		c.Identity = policy.Verdict{Attached: true, Decision: policy.Decision{Effect: policy.Allow}}
	}
	return c.Outcome().Allowed()
}

// effectsOf returns the decision of each subject.
func effectsOf(subjects []*subject, r *policy.Request) (effects []policy.Effect) {
	for _, s := range subjects {
		effects = append(effects, s.program.Eval(r).Effect)
	}
	return effects
}

// Run measures the policies. It reads the CPU time of the whole process, so nothing else should run meanwhile.
func Run(ctx context.Context, c Config) (_ *Report, err error) {
	var subjects []*subject
	for _, p := range c.Policies {
		text, err := p.Document.MarshalJSON()
		if err != nil {
			return nil, err
		}
		s, err := newSubject(p.Name, text)
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, s)
	}
	if len(c.Requests) == 0 {
		if c.Requests, err = generateRequests(ctx, subjects); err != nil {
			return nil, err
		}
	}
	sample, err := sampleCalls(subjects, c.Requests)
	if err != nil {
		return nil, err
	}
	endpointType := private
	if !c.Private && slices.ContainsFunc(sample, (*call).isPublic) {
		endpointType = regional
	}
	l, err := startLab(subjects, sample, endpointType)
	if err != nil {
		return nil, fmt.Errorf("start a temporary cluster: %w", err)
	}
	groups, err := l.prepare(ctx)
	if err == nil {
		err = l.measure(ctx, groups, c)
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err := errors.Join(err, l.close()); err != nil {
		return nil, err
	}
	return l.report(ctx, groups, c)
}

// sampleCalls chooses up to maxAlike requests for each combination of decisions, and keeps their order.
func sampleCalls(subjects []*subject, queries []*policy.Query) (sample []*call, err error) {
	alike := map[string]int{}
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(len(queries)) {
		c, err := newCall(i, queries[i], subjects)
		if err != nil {
			return nil, fmt.Errorf("request %d: %w", i, err)
		}
		key := fmt.Sprintf("%d", c.effects)
		alike[key]++
		if alike[key] <= maxAlike {
			sample = append(sample, c)
		}
	}
	slices.SortFunc(sample, func(a, b *call) int { return a.position - b.position })
	return sample, nil
}
