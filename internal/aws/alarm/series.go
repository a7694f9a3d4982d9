package alarm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

// MaxPoints is the number of data points that Add retains for a metric. It covers three hours of one-minute data.
const MaxPoints = 180

// SeriesID returns the ID of the record that holds a metric's data. The order of the dimensions does not matter.
func SeriesID(namespace, name string, dimensions []*cloudwatchv1.Dimension) string {
	var pairs []string
	for _, d := range dimensions {
		pairs = append(pairs, fmt.Sprintf("%q=%q", d.GetName(), d.GetValue()))
	}
	slices.Sort(pairs)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s", namespace, name, pairs))
	return hex.EncodeToString(sum[:16])
}

// Add returns a sorted list of points that also contains p. It merges points of the same time and unit, and drops
// the oldest points beyond MaxPoints. It does not modify its arguments.
func Add(points []*cloudwatchv1.DataPoint, p *cloudwatchv1.DataPoint) []*cloudwatchv1.DataPoint {
	i, found := slices.BinarySearchFunc(points, p, func(a, b *cloudwatchv1.DataPoint) int {
		return cmp.Or(cmp.Compare(a.GetTime(), b.GetTime()), cmp.Compare(a.GetUnit(), b.GetUnit()))
	})
	points = slices.Clone(points)
	if found {
		points[i] = Merge(points[i], p)
		return points
	}
	points = slices.Insert(points, i, p)
	return points[max(0, len(points)-MaxPoints):]
}

// Merge returns the summary of the values of two points, with the time and unit of b. a may be nil.
func Merge(a, b *cloudwatchv1.DataPoint) *cloudwatchv1.DataPoint {
	if a == nil {
		return b
	}
	return &cloudwatchv1.DataPoint{
		Time:    b.GetTime(),
		Unit:    b.GetUnit(),
		Count:   a.GetCount() + b.GetCount(),
		Sum:     a.GetSum() + b.GetSum(),
		Minimum: min(a.GetMinimum(), b.GetMinimum()),
		Maximum: max(a.GetMaximum(), b.GetMaximum()),
	}
}
