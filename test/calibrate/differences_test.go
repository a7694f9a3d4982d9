package calibrate

import "slices"

// row identifies a row of the results.
type row struct{ fault, figure string }

const (
	unstableMedian = "about half of the requests are affected, so the median jumps"
	errorHasTime   = "the lab gives the time of the user's error responses"
	curlPauses     = "curl pauses for a second after a refused connection"
	lastByChance   = "chance decides which request is the last to be affected"
)

// knownDifferences explains the rows that can miss their tolerance.
var knownDifferences = map[row]string{
	{"backend " + someBackend + " refuse", "latency: own p50"}: errorHasTime,
	{"backend " + someBackend + " cut 5B", "latency: own p50"}: errorHasTime,
	{"links clients edges cut", "errors: edges"}:               curlPauses,
	{"zone us-west-2b slow 500ms", "recovery: edges"}:          lastByChance,
	{"links clients edges loss 15%", "recovery: edges"}:        lastByChance,
	{slowNetwork + ", process leader kill", "errors: writes"}:  "the lab also counts the writes that were in flight at the kill",

	{"kernel: disk n1 full", writes}:                   "a full file system still lets Raft's log reuse its own pages",
	{"kernel: links clients edges cut", apiCalls}:      curlPauses,
	{"kernel: links clients edges rate 5KB", apiCalls}: "the kernel's token bucket sends a packet at once, and delays only the next",
}

// isUnstableMedian reports whether values lie between the quartiles of the client's latencies.
func (f figure) isUnstableMedian(during Samples, values ...float64) bool {
	return f.kind == median && slices.Min(values) >= during.Latency(0.25)-f.resolution() && slices.Max(values) <= during.Latency(0.75)
}
