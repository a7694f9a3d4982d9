package report

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/staleness"
)

// visibilityChart contains the t-visibility curves of the places, on a common logarithmic time axis.
type visibilityChart struct {
	Ticks  []visibilityTick
	Curves []visibilityCurve
}

// visibilityTick marks a power of ten on the time axis. X is a percentage of the axis.
type visibilityTick struct{ X, Text string }

// visibilityCurve is an SVG path in a box that is cells wide and 100 high.
type visibilityCurve struct{ Place, Path string }

// newVisibilityChart draws the curves. It returns nil if there are none.
func newVisibilityChart(s staleness.Summary) *visibilityChart {
	decade := func(d staleness.Duration) float64 { return math.Log10(float64(d) / float64(time.Millisecond)) }
	// The axis begins at one millisecond. It reaches at least to one second, and beyond the last stale answer.
	decades := 3.0
	for _, p := range s.Places {
		for _, point := range p.FreshnessCurve() {
			if point.Fresh < 1 {
				decades = max(decades, decade(point.After))
			}
		}
	}
	decades += 0.5
	v := &visibilityChart{}
	for _, p := range s.Places[:min(len(s.Places), maxBars)] {
		var points []string
		for _, point := range p.FreshnessCurve() {
			if at := max(decade(point.After), 0); at <= decades {
				// Leave a margin, so that the line is visible at 0 % and at 100 %.
				points = append(points, fmt.Sprintf("%.1f %.1f", cellCount*at/decades, 96-92*point.Fresh))
			}
		}
		if len(points) > 0 {
			v.Curves = append(v.Curves, visibilityCurve{p.Name, "M" + strings.Join(points, "L")})
		}
	}
	if len(v.Curves) == 0 {
		return nil
	}
	for i := 0; float64(i) <= decades-0.5; i++ {
		text := fmt.Sprintf("%g ms", math.Pow10(i))
		if i >= 3 {
			text = fmt.Sprintf("%g s", math.Pow10(i-3))
		}
		v.Ticks = append(v.Ticks, visibilityTick{fmt.Sprintf("%.2f%%", 100*float64(i)/decades), text})
	}
	return v
}
