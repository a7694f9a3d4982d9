package policybench

import (
	"math/rand/v2"
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
)

// An edge evaluates a request that it has just filled in, so the request is in the CPU's cache. The benchmark therefore
// copies a few requests into reused memory before it starts the clock, and then decides each of them once.

const (
	// batchSize is the number of decisions that are timed together. That many requests fit into a first-level cache,
	// and take much longer than reading the clock.
	batchSize = 32
	// leastSchedule is the length of a sequence of requests that the CPU's branch predictor cannot memorize.
	leastSchedule = 4096
	cacheLine     = 64
)

// source is a request from which the benchmark fills its reused memory.
type source struct {
	call
	// variant is the position of the programs that decide the request.
	variant int
	// texts lists the strings that the request points to.
	texts []string
}

// firstOrder returns the positions of n requests in the random order in which every schedule first uses them.
func firstOrder(n int) []int { return rand.New(rand.NewPCG(0, 1)).Perm(n) }

// newSources builds the subject's requests in the order of their first use, so that a run reads memory sequentially.
func (s *subject) newSources() ([]source, error) {
	sources := make([]source, len(s.queries))
	for _, i := range firstOrder(len(sources)) {
		q := s.queries[i]
		c, err := newCall(q)
		if err != nil {
			return nil, err
		}
		sources[i] = source{call: c, variant: s.variantOf[i], texts: []string{c.request.Action}}
		for _, values := range q.Context {
			sources[i].texts = append(sources[i].texts, values...)
		}
		if p := c.request.Principal; p != nil {
			sources[i].texts = append(sources[i].texts, p.ARN, p.RoleARN)
		}
	}
	return sources, nil
}

// newSchedule returns batches that contain the source at each position of members at least once, in random order. It
// repeats a short list in different orders, so that the result does not depend on how often a file repeats its lines.
func newSchedule(sources []source, members []int, seed uint64) [][batchSize]*source {
	random := rand.New(rand.NewPCG(seed, 1))
	order := make([]*source, 0, len(members))
	for _, at := range firstOrder(len(sources)) {
		if _, isMember := slices.BinarySearch(members, at); isMember {
			order = append(order, &sources[at])
		}
	}
	schedule := make([][batchSize]*source, (max(len(order), leastSchedule)+batchSize-1)/batchSize)
	for i := range len(schedule) * batchSize {
		if i > 0 && i%len(order) == 0 {
			random.Shuffle(len(order), func(a, b int) { order[a], order[b] = order[b], order[a] })
		}
		schedule[i/batchSize][i%batchSize] = order[i%len(order)]
	}
	return schedule
}

// hotBatch is the reused memory in which requests are decided.
type hotBatch struct {
	requests    [batchSize]policy.Request
	sameAccount [batchSize]bool
	variants    [batchSize]int
	// sum receives the bytes that fill reads, so that the compiler keeps those reads.
	sum byte
}

// fill copies the requests of a batch, and loads their strings and maps into the cache.
func (h *hotBatch) fill(batch *[batchSize]*source) {
	for i, s := range batch {
		r := &h.requests[i]
		resource := append(r.Resource[:0], s.request.Resource...)
		*r = *s.request
		r.Resource = resource
		h.sameAccount[i] = s.sameAccount
		h.variants[i] = s.variant
		for name, values := range r.Extra {
			if name != "" && len(values) > 0 && values[0] != "" {
				h.sum += name[0] + values[0][0]
			}
		}
		for _, text := range s.texts {
			for at := len(text) - 1; at > -cacheLine && text != ""; at -= cacheLine {
				h.sum += text[max(at, 0)]
			}
		}
	}
}

// decide decides each request once.
func (h *hotBatch) decide(p []programs) {
	if alone := p[0].alone(); alone != nil && len(p) == 1 {
		for i := range h.requests {
			alone.Eval(&h.requests[i])
		}
		return
	}
	if p[0].alone() != nil {
		for i := range h.requests {
			p[h.variants[i]].main.Eval(&h.requests[i])
		}
		return
	}
	for i := range h.requests {
		var c policy.Combination
		p[h.variants[i]].combine(call{request: &h.requests[i], sameAccount: h.sameAccount[i]}, &c)
	}
}
