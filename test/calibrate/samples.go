package calibrate

import (
	"math"
	"slices"
	"sync"
	"time"
)

// Interval is the time between two requests, of the client and of the lab's load.
const Interval = 100 * time.Millisecond

type sample struct {
	sent, ended time.Time
	failed      bool
}

// Samples holds requests in the order in which they were sent. Its figures are milliseconds or percentages, and NaN if
// they are unknown.
type Samples []*sample

// Repeat starts a request at every Interval, without waiting for earlier requests, until stop is called.
func Repeat(request func() error) (stop func() Samples) {
	var samples Samples
	var group sync.WaitGroup
	stopped := make(chan struct{})
	group.Go(func() {
		for ticks := time.Tick(Interval); ; {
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

// Latency returns a quantile of the latencies. A failed request counts as infinitely slow.
func (all Samples) Latency(quantile float64) float64 {
	if len(all) == 0 {
		return math.NaN()
	}
	latencies := make([]float64, len(all))
	for i, s := range all {
		latencies[i] = 1000 * s.ended.Sub(s.sent).Seconds()
		if s.failed {
			latencies[i] = math.Inf(1)
		}
	}
	slices.Sort(latencies)
	return latencies[int(quantile*float64(len(latencies)-1))]
}

// ErrorPercent returns the share of the requests that failed.
func (all Samples) ErrorPercent() float64 {
	failed := 0.0
	for _, s := range all {
		if s.failed {
			failed++
		}
	}
	return 100 * failed / float64(len(all))
}

// RecoverySince returns the time until the first success among the last affected request and all later requests, or 0 if no
// request was affected. A request is affected if it failed, or took more than slow milliseconds.
func (all Samples) RecoverySince(began time.Time, slow float64) float64 {
	first := math.Inf(1)
	for _, s := range slices.Backward(all) {
		if !s.failed {
			first = min(first, 1000*s.ended.Sub(began).Seconds())
		}
		if s.ended.After(began) && (s.failed || 1000*s.ended.Sub(s.sent).Seconds() > slow) {
			return first
		}
	}
	return 0
}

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
