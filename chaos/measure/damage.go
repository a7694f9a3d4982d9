package measure

import (
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
)

// damage describes the requests of one service from the start of a fault until its end, or until they recovered if that was later.
type damage struct {
	requests, failed int
	// failedAfter counts the failed requests that were sent after the fault's end.
	failedAfter int
	// slow counts the successful requests that were slower than usual.
	slow int
	// median and slowest are latencies of the successful requests.
	median, slowest time.Duration
	// stopped is the time in which no request succeeded, or 0 if there was no such interruption.
	stopped time.Duration
	// failing is the time from the first failure to the last.
	failing time.Duration
	// hasOutliers is true if requests were far slower than before, even if a busy machine can explain that.
	hasOutliers bool
	// isUntimed is true if the latencies are only the pauses between a program's results.
	isUntimed bool
	// staleness is nil unless changes took longer than they can without a fault.
	staleness *Staleness
}

// outlierFactor lets the answer mention a slowdown of fast requests that stays below slowMargin.
const outlierFactor = 10

func damageOf(f Fault, r Recovery, all []calls.Sample) (d damage) {
	w := f.During()
	w.To = max(w.To, w.From+time.Duration(r.Time).Microseconds()+1)
	samples := slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool { return !w.Contains(s) })
	d.failing = failingTime(w.From, samples)
	d.isUntimed = areUntimed(all)
	limit := min(normalLatency(f, all), calls.RequestTimeout)
	var latencies calls.Durations
	lastResponse := w.From
	for _, s := range samples {
		d.requests++
		lastResponse = max(lastResponse, s.Ended)
		if s.IsError() && !f.During().Contains(s) {
			d.failedAfter++
		}
		if s.IsError() {
			d.failed++
			continue
		}
		latencies.Add(s.Latency())
		d.slowest = max(d.slowest, s.Latency())
		// A busy machine delays single requests at any time, which the recovery ignores too.
		if s.Latency() > limit && (r.State != Unaffected || s.Latency() > limit+StableTime) {
			d.slow++
		}
	}
	d.median = latencies.Quantile(0.5)
	d.hasOutliers = d.slowest > limit || latencies.Quantile(0.95) > outlierFactor*(limit-slowMargin)+noticeableSlowdown
	if r.State != Recovered || w.To == Ongoing {
		w.To = min(w.To, lastResponse)
	}
	// A higher latency or scattered errors cause short pauses too.
	pause := time.Duration(microseconds(longestPause(w, all)))
	wasAffected := r.State != Unaffected && d.failed+d.slow > 0
	if wasAffected && pause > d.median*3/2+time.Duration(r.Resolution) && pause > min(time.Duration(r.Time)/2, noticeableDelay) {
		d.stopped = pause
	}
	return d
}

// failingTime returns the time from the sending of the first failed request, but not before from, until the last one had
// ended, or a later request had succeeded.
func failingTime(from int64, samples []calls.Sample) time.Duration {
	first := slices.IndexFunc(samples, calls.Sample.IsError)
	if first < 0 {
		return 0
	}
	var end int64
	for _, s := range samples[first:] {
		if s.IsError() || s.Ended < end {
			end = s.Ended
		}
	}
	return time.Duration(microseconds(end - max(samples[first].Sent, from)))
}
