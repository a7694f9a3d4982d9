package calls

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Durations is a distribution of durations, with a precision of 1 %. Its size does not depend on the number
// of values. The zero value is empty.
type Durations struct {
	// microseconds is nil while the distribution is empty.
	microseconds *hdrhistogram.Histogram
	longest      time.Duration
}

// longestBucket is the longest duration that has a bucket. Longer durations are counted in that bucket.
const longestBucket = 30 * 24 * time.Hour

func (d *Durations) histogram() *hdrhistogram.Histogram {
	if d.microseconds == nil {
		d.microseconds = hdrhistogram.New(1, longestBucket.Microseconds(), 2)
	}
	return d.microseconds
}

// Add counts a duration. A negative duration counts as 0.
func (d *Durations) Add(value time.Duration) {
	d.longest = max(d.longest, value)
	// Recording cannot fail, because the value is within the histogram's range.
	_ = d.histogram().RecordValue(min(max(value, 0), longestBucket).Microseconds())
}

// Merge adds all values of another distribution.
func (d *Durations) Merge(other Durations) {
	if other.microseconds != nil {
		d.longest = max(d.longest, other.longest)
		d.histogram().Merge(other.microseconds)
	}
}

// Count returns the number of values.
func (d Durations) Count() int {
	if d.microseconds == nil {
		return 0
	}
	return int(d.microseconds.TotalCount())
}

// Quantile returns the duration that the given fraction of the values do not exceed, or 0 if there are no
// values. Quantile(1) is the exact maximum.
func (d Durations) Quantile(fraction float64) time.Duration {
	if d.microseconds == nil || fraction >= 1 {
		return d.longest
	}
	return min(time.Duration(d.microseconds.ValueAtQuantile(100*fraction))*time.Microsecond, d.longest)
}

// Milliseconds converts a duration to milliseconds with three decimals, as reports in JSON show it.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
