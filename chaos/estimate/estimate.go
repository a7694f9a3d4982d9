// Package estimate computes medians and differences of repeated measurements, with their confidence intervals.
//
// The intervals come from ranks, because the times of runs are not normally distributed: a few runs are much slower than the
// rest. Benchstat uses the same two rank statistics.
package estimate

import (
	"math"
	"slices"

	"github.com/posternhq/postern/internal/evidence"
)

const (
	// MinRuns is the smallest number of runs whose median has a 95% confidence interval.
	MinRuns = 6
	// MinRunsToCompare is the smallest number of runs on each side whose difference has such an interval.
	MinRunsToCompare = 4
	// z95 is the number of standard deviations around the mean that contain 95% of a normal distribution.
	z95 = 1.96
)

// Interval is an estimate with its 95% confidence interval.
type Interval struct {
	Center float64 `json:"estimate"`
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
}

// Spread returns the distance from the estimate to the farther end of the interval, as a percentage of the
// estimate.
func (i Interval) Spread() float64 {
	if i.Center == 0 {
		return 0
	}
	return 100 * max(i.High-i.Center, i.Center-i.Low) / i.Center
}

// Median estimates the median of the distribution that values come from. With fewer than MinRuns
// values, the interval is their range.
func Median(values []float64) Interval {
	// The number of values below the true median is binomially distributed.
	return byRank(values, math.Sqrt(float64(len(values)))/2)
}

// Change estimates by how many percent the values in after are larger than those in before. All values must be positive.
func Change(before, after []float64) Interval {
	return comparePairs(before, after, func(b, a float64) float64 { return 100 * (a/b - 1) })
}

// Difference estimates by how much the values in after are larger than those in before.
func Difference(before, after []float64) Interval {
	return comparePairs(before, after, func(b, a float64) float64 { return a - b })
}

// comparePairs returns the Hodges-Lehmann estimate, with the interval that corresponds to the Mann-Whitney U test.
func comparePairs(before, after []float64, change func(before, after float64) float64) Interval {
	var changes []float64
	for _, b := range before {
		for _, a := range after {
			changes = append(changes, change(b, a))
		}
	}
	n, m := float64(len(before)), float64(len(after))
	return byRank(changes, math.Sqrt(n*m*(n+m+1)/12))
}

// byRank returns the median of values with a confidence interval. deviation is the standard deviation of
// the true value's rank among the values. The rank's distribution is approximated by a normal distribution,
// with a continuity correction.
func byRank(values []float64, deviation float64) Interval {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	rank := max(int(float64(n)/2-z95*deviation+0.5), 1)
	return Interval{Center: (sorted[(n-1)/2] + sorted[n/2]) / 2, Low: sorted[rank-1], High: sorted[n-rank]}
}

// ContainsZero reports whether a change could be mere noise.
func (i Interval) ContainsZero() bool { return i.Low <= 0 && i.High >= 0 }

// AtMost judges the whole interval against a limit. Noise widens the interval, so it cannot cause a pass.
func (i Interval) AtMost(limit float64) evidence.Status {
	switch {
	case i.High <= limit:
		return evidence.Observed
	case i.Low > limit:
		return evidence.Failed
	}
	return evidence.Missing
}
