package measure

import (
	"cmp"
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
	// NotExposed means that the requests took a path that the fault did not touch, although other paths lead through it.
	NotExposed RecoveryState = "not exposed"
)

// Recovery describes how long a fault has affected a group of requests.
type Recovery struct {
	State RecoveryState `json:"state"`
	// Time counts from the start of the fault, and AfterEnd from its end. Both are lower bounds in the state NotRecovered.
	Time     staleness.Duration `json:"time_ms"`
	AfterEnd staleness.Duration `json:"after_end_ms"`
	// Resolution is the time between two requests. A shorter interruption can go unnoticed.
	Resolution staleness.Duration `json:"resolution_ms"`
	// IsBackground is true if the fault was only the setting of a later fault, such as the slow network on which a leader is killed.
	IsBackground bool `json:"background,omitempty"`
}

func (r Recovery) String() string {
	switch {
	case r.IsBackground && r.State != Unaffected:
		return "see the later faults"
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
	// A fault slows a share of the requests if it has at least minSlowdowns, and one for every requestsPerSlowdown.
	minSlowdowns        = 3
	requestsPerSlowdown = 20
)

// RecoveryOf measures the recovery of a group of requests from a fault.
func (s *Set) RecoveryOf(f Fault, group string) Recovery {
	return recoveryOf(f, s.Calls.SamplesOf(group))
}

// IsProgramRecovering reports whether the user's program has yet to show that it has recovered from the last of the steps.
func (s *Set) IsProgramRecovering(steps []Step) bool {
	samples := s.Calls.SamplesOf(calls.Own)
	faults := s.Faults(steps)
	return len(faults) > 0 && recoveryUntil(faults[len(faults)-1], Ongoing, samples).State == NotRecovered
}

// recoveryOf separates the effect of a fault from that of the faults that began while it lasted. If the requests were not normal
// by then, the recovery includes the later faults, so that those faults cannot hide the first.
func recoveryOf(f Fault, all []calls.Sample) Recovery {
	whole := recoveryUntil(f, f.horizon, all)
	if f.AloneUntil == 0 {
		return whole
	}
	if isBackgroundAt(f, f.AloneUntil, all) {
		whole.IsBackground = true
		return whole
	}
	if alone, isNormal := recoveryBefore(f, f.AloneUntil, all); isNormal {
		return alone
	}
	return whole
}

// isBackgroundAt reports whether a fault outlasts a time, and has only slowed the requests until then.
func isBackgroundAt(f Fault, at int64, all []calls.Sample) bool {
	return f.Slows && at <= f.During().To-minPeriod && keptSucceeding(calls.Window{From: f.During().From, To: at}, all)
}

// recoveryBefore returns the recovery up to a time, and whether the requests were normal then.
func recoveryBefore(f Fault, at int64, all []calls.Sample) (r Recovery, isNormal bool) {
	limit := min(normalLatency(f, all), StableTime).Microseconds()
	wasHanging := func(s calls.Sample) bool { return s.Sent < at-limit && s.Ended >= at }
	r = recoveryUntil(f, at, all)
	return r, (r.State == Unaffected || r.State == Recovered) && !slices.ContainsFunc(all, wasHanging)
}

// keptSucceeding reports whether the requests of a window had neither an error nor a pause that their latency does not explain.
func keptSucceeding(w calls.Window, all []calls.Sample) bool {
	samples := slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool { return !w.Contains(s) })
	latency := StableTime / 2
	if len(samples) > 0 {
		latency = samples[len(samples)-1].Latency()
	}
	allowed := (StableTime + 2*latency).Microseconds() + medianGap(all)
	return !slices.ContainsFunc(samples, calls.Sample.IsError) && longestPause(w, all) <= allowed
}

// longestPause returns the longest time of a window, in microseconds, from the sending of a request until any request succeeded.
func longestPause(w calls.Window, samples []calls.Sample) (longest int64) {
	successes := []int64{w.To}
	for _, s := range samples {
		if !s.IsError() {
			successes = append(successes, s.Ended)
		}
	}
	slices.Sort(successes)
	for _, s := range samples {
		if s.Ended >= w.From && s.Sent < w.To {
			since := max(s.Sent, w.From)
			next, _ := slices.BinarySearch(successes, since)
			longest = max(longest, successes[next]-since)
		}
	}
	return longest
}

// recoveryUntil finds the last request that a fault has affected before the horizon, and the time at which the clients recovered
// from it.
//
// A failed request always counts as affected. A busy machine delays single requests at any time, so a slow request counts only if
// it follows the start of the fault or another affected request closely, or if the fault has slowed a share of all requests.
// A program's request also counts if it hung during the fault, because a program that hangs sends too few requests for a share.
func recoveryUntil(f Fault, horizon int64, all []calls.Sample) Recovery {
	during := f.During()
	samples := slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool { return s.Ended < during.From || s.Ended >= horizon })
	r := Recovery{State: Unaffected, Resolution: microseconds(medianGap(samples))}
	limit := normalLatency(f, all)
	closely := max(StableTime, 2*time.Duration(r.Resolution)).Microseconds()
	slowsShare := hasSlowShare(during, samples, limit)
	last := -1
	affectedUntil := during.From
	for i, s := range samples {
		hasHung := s.IsAtClient && s.Latency()-StableTime > limit
		isDueToFault := s.Sent-affectedUntil < closely || (slowsShare || hasHung) && during.Contains(s)
		if s.IsError() || s.Latency() > limit && isDueToFault {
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
	normalSince := samples[last].Sent
	if samples[last].IsUntimed && samples[last].Latency() > limit {
		// The program has been silent until then.
		normalSince = samples[last].Ended
	}
	if len(normal) >= stableRequests && normal[len(normal)-1].Sent-normalSince >= StableTime.Microseconds() {
		r.State = Recovered
	}
	recoveredAt, hasSucceeded := firstSuccess(samples[last:])
	switch {
	case samples[last].IsAtClient && hasSucceeded:
		// The runs of a program overlap, so a new run can succeed while an earlier run still waits.
		recoveredAt = max(recoveredAt, affectedUntil)
	case samples[last].IsAtClient:
		recoveredAt = max(min(f.programEnd, horizon), affectedUntil)
	case !hasSucceeded:
		recoveredAt = normalSince
	}
	r.Time = microseconds(max(recoveredAt-during.From, 0))
	r.AfterEnd = microseconds(max(recoveredAt-during.To, 0))
	return r
}

// firstSuccess returns the earliest time at which one of the requests ended with a success.
func firstSuccess(samples []calls.Sample) (at int64, found bool) {
	at = Ongoing
	for _, s := range samples {
		if !s.IsError() {
			at = min(at, s.Ended)
		}
	}
	return at, at != Ongoing
}

// hasSlowShare reports whether the requests of a window exceeded a latency again and again, as they do if one of several zones is
// slow. Consecutive slow requests count once, because one stall of the machine delays them all.
func hasSlowShare(w calls.Window, samples []calls.Sample, limit time.Duration) bool {
	samples = slices.DeleteFunc(slices.Clone(samples), func(s calls.Sample) bool { return !w.Contains(s) })
	slices.SortFunc(samples, func(a, b calls.Sample) int { return cmp.Compare(a.Sent, b.Sent) })
	slowdowns := 0
	for i, s := range samples {
		if s.Latency() > limit && (i == 0 || samples[i-1].Latency() <= limit) {
			slowdowns++
		}
	}
	return slowdowns >= max(minSlowdowns, len(samples)/requestsPerSlowdown)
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
	if areUntimed(samples) {
		// A program may pause only after every few requests.
		return latencies.Quantile(1)*5/4 + slowMargin
	}
	return latencies.Quantile(0.9)*5/4 + slowMargin
}

func areUntimed(samples []calls.Sample) bool {
	return slices.ContainsFunc(samples, func(s calls.Sample) bool { return s.IsUntimed && !s.IsError() })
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
