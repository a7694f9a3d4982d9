package calibrate

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// bucketGrowth is the precision of the lab's percentiles.
const bucketGrowth = 1.021

// checkArithmetic recomputes the printed figures of a group from the history, and describes those that differ.
func (o output) checkArithmetic(group string) (mistakes []string) {
	h := o.history
	report := func(format string, args ...any) { mistakes = append(mistakes, fmt.Sprintf(format, args...)) }
	isOutside := func(s *sample) bool { return s.ended.Before(h.began) || !s.sent.Before(h.healed) }
	during := slices.DeleteFunc(slices.Clone(h.requests[group]), isOutside)
	if printed := o.service(group).Periods["during"]; printed.Requests != len(during) || printed.Errors != during.Failures() {
		report("the lab counts %d errors in %d requests, but its history has %d in %d",
			printed.Errors, printed.Requests, during.Failures(), len(during))
	}
	if got := o.valueOf(figure{group, errorRate}); !isWithin(got, during.ErrorPercent(), during.ErrorPercent()) {
		report("the lab gives %.2f%% errors, but its history has %.2f%%", got, during.ErrorPercent())
	}
	if got, want := o.valueOf(figure{group, median}), medianOf(during); !isWithin(got, want, max(want, 0.1)*bucketGrowth) {
		report("the lab gives a median of %.2f ms, but its history has %.2f ms", got, want)
	}
	least, most := h.recovery(group, false), h.recovery(group, true)
	if got := o.valueOf(figure{group, recovery}); !isWithin(got, least, most) {
		report("the lab gives a recovery of %.0f ms, but its history has %.0f to %.0f ms", got, least, most)
	}
	// A history that has lost requests would agree with every figure. All groups have one pace, which a stall can interrupt.
	sent := func(group string) int { return len(h.underFault(h.requests[group])) }
	if due := max(sent(apiCalls), sent(writes), sent(queries)); group != ownCalls && sent(group) < due*95/100 {
		report("the history has %d requests, but %d of another kind", sent(group), due)
	}
	return mistakes
}

// isWithin allows for the rounding of a printed value.
func isWithin(value, low, high float64) bool { return value >= low-0.01 && value <= high+0.01 }

// medianOf is infinite if most requests have no response. A response with an error status counts with its own time.
func medianOf(requests Samples) float64 {
	var timed Samples
	for _, s := range requests {
		timed = append(timed, &sample{sent: s.sent, ended: s.ended, failed: s.failed && !s.hasStatus})
	}
	return quantile(timed.Latencies(), 0.5)
}

// recovery returns the time until the first success among the last affected request and all later requests.
//
// A request is affected if it has failed, or is slow and follows the start of the fault or another affected request within
// a second. The lab may attribute other slow requests to the fault too, and withStrays counts all of them.
func (h history) recovery(group string, withStrays bool) float64 {
	all := h.requests[group]
	before := slices.DeleteFunc(all.SentBetween(h.settled, h.began), func(s *sample) bool { return s.failed || !s.ended.Before(h.began) })
	// The lab starts from the 90th percentile, whose rank among so few requests can be rounded either way.
	usual := quantile(before.Latencies(), 0.95) * bucketGrowth
	if withStrays {
		usual = quantile(before.Latencies(), 0.85) / bucketGrowth
	}
	slow := usual*1.25 + 100
	affectedUntil := h.began
	firstSuccess := 0.0
	for _, s := range all {
		if s.ended.Before(h.began) {
			continue
		}
		if s.failed || s.milliseconds() > slow && (withStrays || s.sent.Sub(affectedUntil) < time.Second) {
			affectedUntil = slices.MaxFunc([]time.Time{affectedUntil, s.ended}, time.Time.Compare)
			firstSuccess = math.Inf(1)
		}
		if !s.failed {
			firstSuccess = min(firstSuccess, 1000*s.ended.Sub(h.began).Seconds())
		}
	}
	return firstSuccess
}
