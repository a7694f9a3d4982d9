package calibrate

import (
	"math"
	"slices"
	"sync"
	"time"
)

type sample struct {
	sent, ended time.Time
	failed      bool
	// hasStatus is true if the lab's history gives the response's HTTP status.
	hasStatus bool
}

func (s *sample) milliseconds() float64 { return 1000 * s.ended.Sub(s.sent).Seconds() }

// Samples holds requests in the order in which they were sent. Its figures are milliseconds or percentages, and NaN if
// they are unknown.
type Samples []*sample

// Repeat starts a request at every interval, without waiting for earlier requests, until stop is called.
func Repeat(interval time.Duration, request func() error) (stop func() Samples) {
	var samples Samples
	var group sync.WaitGroup
	stopped := make(chan struct{})
	group.Go(func() {
		for ticks := time.Tick(interval); ; {
			select {
			case <-stopped:
				return
			case <-ticks:
			}
			s := &sample{sent: time.Now()}
			samples = append(samples, s)
			group.Go(func() {
				s.failed = request() != nil
				s.ended = time.Now()
			})
		}
	})
	return sync.OnceValue(func() Samples {
		close(stopped)
		group.Wait()
		return samples
	})
}

// SentBetween returns the requests of a period.
func (all Samples) SentBetween(from, to time.Time) Samples {
	return slices.DeleteFunc(slices.Clone(all), func(s *sample) bool { return s.sent.Before(from) || s.sent.After(to) })
}

// Latencies returns the sorted latencies. A failed request counts as infinitely slow.
func (all Samples) Latencies() []float64 {
	latencies := make([]float64, len(all))
	for i, s := range all {
		latencies[i] = s.milliseconds()
		if s.failed {
			latencies[i] = math.Inf(1)
		}
	}
	slices.Sort(latencies)
	return latencies
}

// quantile returns the least of some sorted values that a share of the values do not exceed.
func quantile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return math.NaN()
	}
	return sorted[int(math.Ceil(share*float64(len(sorted))))-1]
}

// Failures returns the number of requests that failed.
func (all Samples) Failures() int {
	return len(slices.DeleteFunc(slices.Clone(all), func(s *sample) bool { return !s.failed }))
}

// ErrorPercent returns the share of the requests that failed.
func (all Samples) ErrorPercent() float64 { return 100 * float64(all.Failures()) / float64(len(all)) }

// LongestPause returns the longest time within a period in which no request succeeded.
func (all Samples) LongestPause(from, to time.Time) (longest time.Duration) {
	successes := []time.Time{from, to}
	for _, s := range all {
		if !s.failed && s.ended.After(from) && s.ended.Before(to) {
			successes = append(successes, s.ended)
		}
	}
	slices.SortFunc(successes, time.Time.Compare)
	for i, next := range successes[1:] {
		longest = max(longest, next.Sub(successes[i]))
	}
	return longest
}
