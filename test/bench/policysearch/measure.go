package main

import (
	"hash/fnv"
	"math"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/test/policytest"
)

// row is a named generator of one policy and its requests.
type row struct {
	name  string
	build func(*rand.Rand) input
}

// input is a policy with its requests. Either all requests are signed, or all are anonymous.
type input struct {
	document []byte
	identity bool
	queries  []*policy.Query
}

// generate returns the row's input, which depends only on the seed and the row's name.
func (r row) generate(seed uint64) input {
	name := fnv.New64a()
	name.Write([]byte(r.name))
	return r.build(rand.New(rand.NewPCG(seed, name.Sum64())))
}

type result struct {
	name string
	// allowed and denied are the mean times of a decision, or 0 if no request has that outcome.
	allowed, denied time.Duration
	// allocations is the mean number of allocations of a decision.
	allocations float64
	// compile is the time to parse, compile and bind the policy.
	compile time.Duration
	size    int
}

func (r result) slower() time.Duration { return max(r.allowed, r.denied) }

// compile prepares the policy as an edge does, which binds policies only for anonymous requests.
func (in input) compile() (*policy.Program, error) {
	document, err := policy.Parse(in.document)
	if err != nil {
		return nil, err
	}
	if in.identity {
		return policy.CompileIdentity(document)
	}
	program, err := policy.Compile(document)
	if err != nil || in.queries[0].Principal != "" {
		return program, err
	}
	return program.Bind(policytest.Known(in.queries[0])), nil
}

func measure(r row, seed uint64, budget time.Duration) (result, error) {
	in := r.generate(seed)
	out := result{name: r.name, size: len(in.document), compile: math.MaxInt64}
	requests, err := policytest.Requests(in.queries)
	if err != nil {
		return out, err
	}
	var program *policy.Program
	for range 2 {
		start := time.Now()
		program, err = in.compile()
		if err != nil {
			return out, err
		}
		out.compile = min(out.compile, time.Since(start))
	}
	var allowed, denied []policy.Request
	for _, request := range requests {
		if program.Eval(request.Clone()).Effect == policy.Allow {
			allowed = append(allowed, *request)
		} else {
			denied = append(denied, *request)
		}
	}
	out.allowed = timeDecisions(program, allowed, budget/2)
	out.denied = timeDecisions(program, denied, budget/2)
	out.allocations = countAllocations(program, requests)
	return out, nil
}

// timeDecisions returns the mean time of a decision in the fastest round. Each round decides fresh copies of the
// requests, so that no decision profits from values that an earlier decision cached in a Request.
func timeDecisions(program *policy.Program, requests []policy.Request, budget time.Duration) time.Duration {
	if len(requests) == 0 {
		return 0
	}
	const minRounds = 3
	fresh := make([]policy.Request, len(requests))
	best := time.Duration(math.MaxInt64)
	deadline := time.Now().Add(budget)
	for round := 0; round < minRounds || time.Now().Before(deadline); round++ {
		copy(fresh, requests)
		start := time.Now()
		for i := range fresh {
			program.Eval(&fresh[i])
		}
		best = min(best, time.Since(start))
	}
	return max(1, best/time.Duration(len(requests)))
}

// countAllocations returns the allocations per decision. It repeats a count that is not zero, because the runtime
// also allocates in the background.
func countAllocations(program *policy.Program, requests []*policy.Request) float64 {
	var before, after runtime.MemStats
	var fresh policy.Request
	fewest := uint64(math.MaxUint64)
	for attempt := 0; attempt < 3 && fewest > 0; attempt++ {
		runtime.ReadMemStats(&before)
		for _, r := range requests {
			fresh = *r
			program.Eval(&fresh)
		}
		runtime.ReadMemStats(&after)
		fewest = min(fewest, after.Mallocs-before.Mallocs)
	}
	return float64(fewest) / float64(len(requests))
}
