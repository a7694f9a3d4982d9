package measure

import (
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
)

// damage describes the requests of one service from the start of a fault until its end, or until they recovered if that was later.
type damage struct {
	requests, failed int
	// slow counts the successful requests that were slower than usual.
	slow int
	// median and slowest are latencies of the successful requests.
	median, slowest time.Duration
	// stopped is the time in which no request succeeded, or 0 if there was no such interruption.
	stopped time.Duration
}

func damageOf(f Fault, r Recovery, all []calls.Sample) (d damage) {
	w := f.During()
	w.To = max(w.To, w.From+time.Duration(r.Time).Microseconds())
	if r.IsBackground {
		r.horizon = f.AloneUntil
	}
	samples := slices.DeleteFunc(slices.Clone(all), func(s calls.Sample) bool {
		return !w.Contains(s) || r.horizon == f.AloneUntil && s.Ended >= r.horizon
	})
	limit := min(normalLatency(f, all), calls.RequestTimeout)
	var latencies calls.Durations
	lastResponse := w.From
	for _, s := range samples {
		d.requests++
		lastResponse = max(lastResponse, s.Ended)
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
	if r.State != Recovered || w.To == Ongoing {
		w.To = min(w.To, lastResponse)
	}
	// A higher latency or scattered errors cause short pauses too.
	pause := time.Duration(microseconds(longestPause(w, all)))
	wasAffected := r.State != Unaffected && d.failed+d.slow > 0
	if wasAffected && pause > d.median*3/2+time.Duration(r.Resolution) && pause > time.Duration(r.Time)/2 {
		d.stopped = pause
	}
	return d
}
