package calibrate

import (
	"slices"
	"time"
)

// row identifies a row of the results.
type row struct{ fault, figure string }

const (
	unstableMedian = "about half of the requests are affected, so the median jumps"
	strayDelay     = "the client met a brief delay long after the last affected request, which the lab ignores"
	errorHasTime   = "the lab gives the time of the user's error responses"
	curlPauses     = "curl pauses for a second after a refused connection"
	burstAtEnd     = "on a slow machine, the handshakes that waited for the fault's end delay each other"
	clientPolls    = "the client's polling for each new name occupies a slow machine"
	loadIsSpared   = "quotas spare the built-in load; TestCalibratePrograms checks the figures of a program"
	lastByChance   = "chance decides which request is the last to be affected"
)

// knownDifferences explains the rows that can miss their tolerance.
var knownDifferences = map[row]string{
	{"backend " + someBackend + " refuse", "latency: own p50"}:  errorHasTime,
	{"backend " + someBackend + " cut 5B", "latency: own p50"}:  errorHasTime,
	{"links leader followers blackhole", "latency: writes p50"}: unstableMedian,
	{"links clients edges loss 15%", "latency: edges p50"}:      unstableMedian,
	{"links clients edges cut", "errors: edges"}:                curlPauses,
	{"zone us-west-2b slow 500ms", "recovery: edges"}:           lastByChance,
	{"links clients edges loss 15%", "recovery: edges"}:         lastByChance,
	{"process edges pause", "errors: edges"}:                    burstAtEnd,
	{"process edges pause", "latency: edges max"}:               burstAtEnd,
	{"calls apigateway throttle", "latency: writes p50"}:        "the lab gives the time of a response with a client error",
	{"calls apigateway quotas", "errors: writes"}:               loadIsSpared,
	{"calls apigateway quotas", "recovery: writes"}:             loadIsSpared,
	{"process dns1 kill", "errors: edges"}:                      "a real restart takes so long that the first lookups time out",
	{"dns ns1 lag 2s", "latency: edges p50"}:                    clientPolls,
	{slowNetwork + ", process leader kill", "errors: writes"}:   "the lab also counts the writes that were in flight at the kill",

	{"kernel: disk n1 full", writes}:                   "a full file system still lets Raft's log reuse its own pages",
	{"kernel: links clients edges cut", apiCalls}:      curlPauses,
	{"kernel: links clients edges rate 5KB", apiCalls}: "the kernel's token bucket sends a packet at once, and delays only the next",
}

// isUnstableMedian reports whether values lie between the quartiles of the client's latencies.
func (f figure) isUnstableMedian(during Samples, values ...float64) bool {
	return f.kind == median && slices.Min(values) >= during.Latency(0.25)-f.resolution() && slices.Max(values) <= during.Latency(0.75)
}

// withoutStrayDelays omits the slow successes that follow a second of normal requests, unless there are more than a few.
// A virtual machine stalls that briefly without any fault.
func withoutStrayDelays(all Samples, began time.Time) (kept Samples) {
	const maxStray = 3
	slow := slowLatency(all, began)
	affectedUntil := began
	for _, s := range all {
		isAffected := s.failed || Samples{s}.Latency(1) > slow
		if isAffected && !s.failed && s.sent.Sub(affectedUntil) > time.Second {
			continue
		}
		if isAffected && s.ended.After(affectedUntil) {
			affectedUntil = s.ended
		}
		kept = append(kept, s)
	}
	if len(all)-len(kept) > maxStray {
		return all
	}
	return kept
}
