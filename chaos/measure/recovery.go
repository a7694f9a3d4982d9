package measure

import (
	"slices"
	"sort"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
)

// RecoveryState says what became of the requests after a fault had begun.
type RecoveryState string

// These are the states of a recovery.
const (
	Unaffected   RecoveryState = "unaffected"
	Recovered    RecoveryState = "recovered"
	NotRecovered RecoveryState = "not recovered"
	// RecoveryUnknown means that too few requests were sent.
	RecoveryUnknown RecoveryState = "too few requests"
)

// Recovery describes how long a fault has affected a group of requests.
type Recovery struct {
	State RecoveryState `json:"state"`
	// Time counts from the start of the fault, and AfterEnd from its end. Both are lower bounds in the state NotRecovered.
	Time     staleness.Duration `json:"time_ms"`
	AfterEnd staleness.Duration `json:"after_end_ms"`
	// Resolution is the time between two requests. A shorter interruption can go unnoticed.
	Resolution staleness.Duration `json:"resolution_ms"`
}

func (r Recovery) String() string {
	switch {
	case r.State == NotRecovered:
		return "not within " + r.Time.String()
	case r.State != Recovered:
		return string(r.State)
	case r.AfterEnd > 0:
		return r.Time.String() + " (" + r.AfterEnd.String() + " after the fault)"
	}
	return r.Time.String()
}

const (
	// StableTime is how long, and stableRequests how many, requests must be normal before they count as recovered.
	StableTime     = time.Second
	stableRequests = 3
	// slowMargin keeps the jitter of fast requests from counting as the effect of a fault.
	slowMargin = 100 * time.Millisecond
)

// RecoveryOf measures the recovery of a group of requests from a fault.
func (s *Set) RecoveryOf(f Fault, group string) Recovery {
	return recoveryOf(f, s.Calls.SamplesOf(group))
}

// recoveryOf finds the last request that a fault has affected, up to the next fault. The clients have recovered with the first
// success among that request and the later ones.
//
// A failed request always counts as affected. A slow request counts only if it follows the start of the fault or another affected
// request closely, because a busy machine delays single requests at any time.
func recoveryOf(f Fault, all []calls.Sample) Recovery {
	during := f.During()
	samples := slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool { return s.Ended < during.From || s.Ended >= f.horizon })
	r := Recovery{State: Unaffected, Resolution: microseconds(medianGap(samples))}
	limit := normalLatency(f, all)
	closely := max(StableTime, 2*time.Duration(r.Resolution)).Microseconds()
	last := -1
	affectedUntil := during.From
	for i, s := range samples {
		if s.IsError() || s.Latency() > limit && s.Sent-affectedUntil < closely {
			last = i
			affectedUntil = max(affectedUntil, s.Ended)
		}
	}
	normal := samples[last+1:]
	if last < 0 {
		// The requests that were sent after a fault prove nothing about the fault, unless it was too short for any request.
		exposed := sort.Search(len(normal), func(i int) bool { return normal[i].Sent-closely > during.To })
		if exposed < stableRequests || normal[0].Sent-closely > during.From {
			r.State = RecoveryUnknown
		}
		return r
	}
	r.State = NotRecovered
	recoveredAt := samples[last].Sent
	if len(normal) >= stableRequests && normal[len(normal)-1].Sent-recoveredAt >= StableTime.Microseconds() {
		r.State = Recovered
		recoveredAt = Ongoing
		for _, s := range samples[last:] {
			if !s.IsError() {
				recoveredAt = min(recoveredAt, s.Ended)
			}
		}
	}
	r.Time = microseconds(max(recoveredAt-during.From, 0))
	r.AfterEnd = microseconds(max(recoveredAt-during.To, 0))
	return r
}

// normalLatency returns the latency above which a request is slower than the requests before a fault. Without such requests,
// only errors can show the fault's effect.
func normalLatency(f Fault, samples []calls.Sample) time.Duration {
	var latencies calls.Durations
	if before, found := f.Periods[experiment.PeriodBefore]; found {
		for _, s := range samples {
			if before.Contains(s) && !s.IsError() {
				latencies.Add(s.Latency())
			}
		}
	}
	if latencies.Count() == 0 {
		return Ongoing
	}
	return latencies.Quantile(0.9)*5/4 + slowMargin
}

// medianGap returns the usual time between two requests, in microseconds.
func medianGap(samples []calls.Sample) int64 {
	var gaps []int64
	for i := 1; i < len(samples); i++ {
		gaps = append(gaps, samples[i].Sent-samples[i-1].Sent)
	}
	if len(gaps) == 0 {
		return 0
	}
	slices.Sort(gaps)
	return gaps[len(gaps)/2]
}

func microseconds(us int64) staleness.Duration {
	return staleness.Duration(time.Duration(us) * time.Microsecond)
}
