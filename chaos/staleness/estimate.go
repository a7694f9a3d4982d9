package staleness

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// A bracket is what the requests reveal about one commit: it became visible later than after, and no later than by.
// Both are the times from the commit to the sending of a request: the last one that was not fresh, and the next one.
// The time of the first fresh answer alone would mostly measure how long the load waited before it asked.
type bracket struct{ after, by time.Duration }

const (
	// notStale is the value of bracket.after if no request after the commit got a stale answer.
	notStale time.Duration = -1
	// notSeen is the value of bracket.by if no request got a fresh answer.
	notSeen time.Duration = math.MaxInt64
)

// brackets counts the commits with each bracket.
type brackets map[bracket]int

// add counts a commit. It widens the bracket to three significant digits, which bounds the size of the map.
func (b *brackets) add(after, by time.Duration) {
	if *b == nil {
		*b = brackets{}
	}
	if after < 0 {
		after = notStale
	} else {
		after = after.Truncate(roundingUnit(after))
	}
	if by != notSeen {
		by = max(by, after+1)
		unit := roundingUnit(by)
		by = (by + unit - 1).Truncate(unit)
	}
	(*b)[bracket{after, by}]++
}

func roundingUnit(d time.Duration) time.Duration {
	unit := 10 * time.Microsecond
	for d >= 1000*unit {
		unit *= 10
	}
	return unit
}

// A distribution gives the fraction of the commits that are visible at each time since the commit. The table of
// percentiles and the freshness curve are two views of one distribution.
type distribution struct {
	// steps is in ascending order. The last step is at notSeen if some commits never became visible.
	steps []step
	// longestStale is the longest time after which a commit was still invisible.
	longestStale time.Duration
}

type step struct {
	at      time.Duration
	visible float64
}

const (
	// maxRounds and settledChange end the iteration in estimate.
	maxRounds     = 2000
	settledChange = 1e-6
	// negligibleCommits is the number of commits below which the estimate drops a step.
	negligibleCommits = 0.05
)

// estimate returns the distribution under which the brackets are most likely. It uses the method of Turnbull, "The
// Empirical Distribution Function with Arbitrarily Grouped, Censored and Truncated Data" (1976). Where the brackets
// leave a choice, it takes the latest time.
func (b brackets) estimate() distribution {
	// Sort, so that the rounding errors of the sums are the same in every run.
	all := slices.SortedFunc(maps.Keys(b), func(x, y bracket) int {
		return cmp.Or(cmp.Compare(x.after, y.after), cmp.Compare(x.by, y.by))
	})
	times := candidateTimes(all)
	// Each bracket contains the times from index first up to index end, which is excluded.
	type span struct {
		first, end int
		commits    float64
	}
	var d distribution
	var spans []span
	total := 0.0
	for _, one := range all {
		first, _ := slices.BinarySearch(times, one.after+1)
		end, found := slices.BinarySearch(times, one.by)
		if found {
			end++
		}
		spans = append(spans, span{first, end, float64(b[one])})
		total += float64(b[one])
		d.longestStale = max(d.longestStale, one.after)
	}
	shares := slices.Repeat([]float64{1 / float64(max(len(times), 1))}, len(times))
	below := make([]float64, len(times)+1)
	weights := make([]float64, len(times)+1)
	for range maxRounds {
		// Divide each bracket's commits among its times, in proportion to the current shares.
		for i, share := range shares {
			below[i+1] = below[i] + share
		}
		clear(weights)
		for _, s := range spans {
			weight := s.commits / total / (below[s.end] - below[s.first])
			weights[s.first] += weight
			weights[s.end] -= weight
		}
		var weight, change float64
		for i, share := range shares {
			weight += weights[i]
			shares[i] = share * weight
			change = max(change, math.Abs(shares[i]-share))
		}
		if change < settledChange {
			break
		}
	}
	visible := 0.0
	for i, share := range shares {
		visible += share
		if i == len(shares)-1 {
			d.steps = append(d.steps, step{times[i], 1})
		} else if share*total >= negligibleCommits {
			d.steps = append(d.steps, step{times[i], math.Round(visible*1e6) / 1e6})
		}
	}
	return d
}

// candidateTimes returns the only times at which the most likely distribution can have steps: the ends of brackets that
// directly follow the start of a bracket.
func candidateTimes(all []bracket) (times []time.Duration) {
	var ends []time.Duration
	for _, one := range all {
		ends = append(ends, one.by)
	}
	slices.Sort(ends)
	for _, one := range all {
		next, _ := slices.BinarySearch(ends, one.after+1)
		times = append(times, ends[next])
	}
	return slices.Compact(times)
}

// quantile returns the time after which the given fraction of the commits is visible. If that time was never
// observed, it returns a lower bound.
func (d distribution) quantile(fraction float64) time.Duration {
	for i, s := range d.steps {
		if s.at != notSeen && (i == len(d.steps)-1 || fraction < 1 && s.visible >= fraction) {
			return s.at
		}
	}
	return d.longestStale
}

// visibleAfter returns the fraction of the commits that are visible at a time since the commit.
func (d distribution) visibleAfter(age time.Duration) (fraction float64) {
	for _, s := range d.steps {
		if s.at <= age {
			fraction = s.visible
		}
	}
	return fraction
}

// isOpen reports whether the slowest commits never became visible.
func (d distribution) isOpen() bool { return len(d.steps) > 0 && d.steps[len(d.steps)-1].at == notSeen }
