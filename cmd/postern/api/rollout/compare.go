package rollout

import (
	"fmt"
	"maps"
	"slices"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// A step is judged again after every poll, which gives chance many opportunities to look like a rise. The
// threshold for reverting is therefore much stricter than the usual 5%.
const (
	// convincing is the probability below which a rise is no longer attributed to chance.
	convincing = 1e-4
	// suspicious is the probability below which a step waits for more requests instead of passing.
	suspicious = 1e-2
)

// Counts counts the requests that one deployment has served.
type Counts struct {
	Requests uint64 `json:"requests"`
	Denied   uint64 `json:"denied"`
	// Failed counts 5xx responses and responses that were not completed.
	Failed uint64 `json:"failed"`
	// NewlyDenied counts the denied requests that the old deployment's resource policy allows.
	NewlyDenied uint64 `json:"newly_denied"`
}

func (c Counts) plus(r *edgev1.RouteCounts) Counts {
	return Counts{
		Requests:    c.Requests + r.GetRequests(),
		Denied:      c.Denied + r.GetDenied(),
		Failed:      c.Failed + r.GetFailed(),
		NewlyDenied: c.NewlyDenied + r.GetNewlyDenied(),
	}
}

func (c Counts) succeeded() uint64 { return c.Requests - c.Denied - c.Failed }

// sample is the sum of all edges' counts for one deployment.
type sample struct {
	Counts
	pending uint64
	routes  map[string]Counts
	causes  []*edgev1.Cause
}

func (s *sample) add(d *edgev1.DeploymentCounts) {
	if s.routes == nil {
		s.routes = map[string]Counts{}
	}
	for _, r := range d.GetRoutes() {
		s.Counts = s.plus(r)
		s.routes[r.GetRoute()] = s.routes[r.GetRoute()].plus(r)
	}
	s.pending += d.GetPending()
	s.causes = append(s.causes, d.GetCauses()...)
}

// Limits says how much evidence a step needs, and how much worse the new deployment may be.
type Limits struct {
	// MinRequests is the number of requests that the new deployment must serve successfully in each step.
	MinRequests uint64
	// Tolerance is the accepted rise of each rate, as a fraction of all requests.
	Tolerance float64
}

// margin returns the smallest rise that MinRequests flawless requests rule out. A step passes only if it
// rules out a rise of this size beyond the tolerance, which takes more requests if the rates are noisy.
func (l Limits) margin() float64 {
	_, high := rate{0, l.MinRequests}.bounds()
	return high
}

// comparison is one rate of the old and of the new deployment.
type comparison struct {
	what          string
	before, after rate
	// among is the number of similar comparisons. The probability thresholds are divided by this number
	// (Bonferroni correction).
	among int
}

func (c comparison) String() string {
	return fmt.Sprintf("%s rose from %s to %s", c.what, c.before, c.after)
}

func (c comparison) unsettled() string {
	return fmt.Sprintf("too little traffic to rule out a rise of %s: old %s, new %s", c.what, c.before, c.after)
}

func (r rate) String() string { return fmt.Sprintf("%.1f%% (%d of %d)", 100*r.value(), r.bad, r.of) }

// comparisons lists the rates to compare. Each method is also compared on its own, so that a repaired
// method cannot hide a broken one.
func comparisons(before, after sample) []comparison {
	var list []comparison
	add := func(of string, b, a Counts, among int) {
		list = append(list,
			comparison{"denials" + of, rate{b.Denied, before.Requests}, rate{a.Denied, after.Requests}, among},
			comparison{"5xx responses" + of, rate{b.Failed, before.Requests}, rate{a.Failed, after.Requests}, among},
		)
	}
	add("", before.Counts, after.Counts, 1)
	for _, route := range slices.Sorted(maps.Keys(after.routes)) {
		switch {
		case route == "":
			add(" of requests that match no method", before.routes[route], after.routes[route], len(after.routes))
		case before.routes[route].Requests > 0:
			// A method that is new or renamed has no counterpart, so only the totals cover it.
			add(" of "+route, before.routes[route], after.routes[route], len(after.routes))
		}
	}
	return list
}

// verdict is the judgement of a step's counts. If all fields are empty, the counts are a pass.
type verdict struct {
	// worse says how the new deployment is worse than the old one.
	worse string
	// undecided says why the counts are not enough to pass.
	undecided string
	// doubt describes a rise that is within the margin, and suspicious but not convincing.
	doubt string
}

// judge compares the new deployment's sample with the old deployment's.
func (l Limits) judge(before, after sample) verdict {
	// The edges have evaluated both policies for these requests, so they need no comparison with a sample.
	newlyDenied := rate{after.NewlyDenied, after.Requests}
	newlyLow, newlyHigh := newlyDenied.bounds()
	if after.NewlyDenied > 0 && newlyLow > l.Tolerance {
		return verdict{worse: fmt.Sprintf("the new policy denied requests that the old policy allows: %s", newlyDenied)}
	}
	list := comparisons(before, after)
	for _, c := range list {
		low, _ := riseBounds(c.before, c.after)
		if chance(c.before, c.after) < convincing/float64(c.among) && (l.Tolerance == 0 || low > l.Tolerance) {
			return verdict{worse: c.String()}
		}
	}

	switch {
	case after.succeeded() < l.MinRequests:
		const format = "too little traffic: the new deployment has served %d of the %d successful requests that a step needs"
		return verdict{undecided: fmt.Sprintf(format, after.succeeded(), l.MinRequests)}
	case before.Requests == 0:
		return verdict{undecided: "too little traffic: the old deployment has served no request to compare with"}
	}
	// The small constant absorbs rounding when exactly MinRequests requests have succeeded.
	limit := l.Tolerance + l.margin() + 1e-12
	if newlyHigh > limit {
		return verdict{undecided: fmt.Sprintf("too little traffic to tell whether %s new denials are tolerable", newlyDenied)}
	}
	var v verdict
	for _, c := range list {
		if _, high := riseBounds(c.before, c.after); high > limit {
			return verdict{undecided: c.unsettled()}
		}
		exceeds := c.after.value()-c.before.value() > l.Tolerance
		if exceeds && chance(c.before, c.after) < suspicious/float64(c.among) {
			v.doubt = c.unsettled()
		}
	}
	return v
}

// hanging reports whether suspiciously many of the new deployment's requests are still in progress.
func hanging(before, after sample) bool {
	unfinished := func(s sample) rate { return rate{s.pending, s.Requests + s.pending} }
	return chance(unfinished(before), unfinished(after)) < suspicious
}
