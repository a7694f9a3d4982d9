package staleness

import (
	"math"
	"slices"
	"time"
)

// Point is a point of a place's t-visibility curve, which is the probability that a request gets a fresh answer if
// it is sent at a given time after the commit. See Bailis et al., "Probabilistically Bounded Staleness for Practical
// Partial Quorums" (2012).
type Point struct {
	// After is the time since the commit.
	After Duration `json:"after_ms"`
	// Fresh is the fraction of the commits that were visible after that time.
	Fresh float64 `json:"fresh"`
	// Samples is the number of commits that were observed to be visible by that time, or invisible at that time.
	Samples int `json:"samples"`
}

const (
	// pointsPerDecade is the number of points for each tenfold increase of the time. The first point is at 1 ms.
	pointsPerDecade = 8
	// minCurveLength is the time up to which a curve continues after it has reached 100 %.
	minCurveLength = 3 * time.Second
)

// FreshnessCurve returns the probability of a fresh answer against the time since the commit. The curve has a point
// at each percentile that reports show. It omits the times about which no request says anything.
func (p *Place) FreshnessCurve() []Point {
	d := p.distribution()
	last := d.quantile(1)
	ages := []time.Duration{d.quantile(0.5), d.quantile(0.9), d.quantile(0.99), last}
	if !d.isOpen() {
		last = max(2*last, minCurveLength)
	}
	for i := 0.0; ; i++ {
		age := time.Duration(float64(time.Millisecond) * math.Pow(10, i/pointsPerDecade))
		if age > last {
			break
		}
		ages = append(ages, age)
	}
	slices.Sort(ages)
	points := []Point{}
	for _, age := range slices.Compact(ages) {
		point := Point{After: Duration(age), Fresh: d.visibleAfter(age)}
		for b, commits := range p.brackets {
			if age <= b.after || b.by <= age {
				point.Samples += commits
			}
		}
		if point.Samples > 0 {
			points = append(points, point)
		}
	}
	return points
}
