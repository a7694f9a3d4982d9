package clock

import (
	"slices"
	"time"
)

// MaxOffset is the largest difference between two clocks that is not reported as a problem.
const MaxOffset = 2 * time.Second

// Correction returns what a node must add to its clock in order to agree with the majority. offsets holds by how much each
// node's clock is ahead of this node's, including 0 for this node, and is sorted in place. The result is 0 unless more than
// half of the clocks differ from this node's clock in the same direction, and by more than SetBackThreshold.
func Correction(offsets []time.Duration) time.Duration {
	slices.Sort(offsets)
	lowerMedian, upperMedian := offsets[(len(offsets)-1)/2], offsets[len(offsets)/2]
	switch {
	case lowerMedian > SetBackThreshold:
		return lowerMedian
	case upperMedian < -SetBackThreshold:
		return upperMedian
	}
	return 0
}

// DescribeOffset returns a phrase such as "2m0s ahead of" or "5s behind".
func DescribeOffset(offset time.Duration) string {
	distance := offset.Abs().Round(time.Second).String()
	if offset < 0 {
		return distance + " behind"
	}
	return distance + " ahead of"
}
