package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/check"
)

// readings is a probe of the hypothesis that gets these values before the method, after it and after the rollbacks.
func readings(values, bounds string) steps {
	return steps{get("a", 200, values).tolerating("{type: range, target: body, range: " + bounds + "}")}
}

func TestResultsOfProbes(t *testing.T) {
	after := func(probe step) steps { return steps{timed, probe} }
	one := steps{timed}
	checkStories(t, map[string]story{
		"a status":     {method: after(front), says: "front is held: status 200", omits: "secret"},
		"an exit code": {method: after(script), says: "script is held: exit code 0", omits: "secret"},
		"a rate": {
			method: after(rate), says: "rate is held: 0 % of the 100 requests to nodes failed; the tolerance is 0 to 5 %\nrate = 0",
		},
		"a rate that a calm start outweighs": {
			method: after(rate), errorsDuring: 40,
			says: `rate is held only overall | but 40 % during the step "timed" | add period: during | hold over the whole run`,
		},
		"a latency": {
			method: after(gauge("a", "latency: writes max").tolerating("{type: range, range: [0, 9]}")), latency: 2 * time.Second, code: 1,
			says: "a is deviated: the highest latency of the writes was 2.0 |  s, but the tolerance is 0 to 9 ms",
		},
		"a latency of failed requests": {
			method: after(gauge("a", "latency: writes p99, period: during").tolerating("[0, 9]")), errorsDuring: 40, code: 1,
			says: "(a failed request counts as slower than 5s), but the tolerance is 0 to 9 ms",
		},
		"a recovery": {
			method: after(gauge("a", "recovery: own").tolerating("[0, 900]")), says: "normal 0 ms after the start of",
		},
		"a recovery from the end": {
			method: after(gauge("a", "recovery: own, period: after").tolerating("[0, 900]")), says: "after the end of",
		},
		"one accepted value": {method: after(gauge("a", "errors: nodes").tolerating("0")), says: "the tolerance is exactly 0 %"},
		"two accepted values": {
			method: after(get("a", 500, "").tolerating("[200, 204]")), code: 1, says: "status 500 instead of 200 or 204",
		},
		"a long body": {
			method: after(get("a", 200, strings.Repeat("x", 999)).tolerating("{type: regex, target: body, pattern: ok}")), code: 1,
			says: `a is deviated: "…xxx | x" instead of regex "ok"`,
		},
		"no tolerance": {
			method: steps{gauge("a", "errors: nodes"), shell("probe", "b", "echo 7")}, says: "a is measured | b is measured: 7\n",
		},
		"a number beside an exit code": {
			method: after(shell("probe", "a", "echo 7").tolerating("0")), says: "a is held: exit code 0\na = 7",
		},
		"a dry probe": {method: steps{front.dry()}, says: "front is not checked: skipped"},
		"a period that never begins": {
			method: steps{kill, gauge("a", "errors: nodes, period: after").tolerating("[0, 5]")}, code: 2, says: "a is not checked",
		},
		"a postponed hypothesis": {
			hypothesis: steps{gauge("a", "errors: nodes, period: after").tolerating("[0, 5]")}, method: one, code: 2,
			more: "runtime: {hypothesis: {strategy: before-method-only}}", says: "a is not checked: its period had not begun",
		},
		"a steady reading": {hypothesis: readings("5", "[0, 99]"), method: one, says: "a is held: 5; the tolerance is", omits: "calm"},
		"a rising latency": {
			hypothesis: readings("6 50 5", "[0, 99]"), method: one, says: "a = 50\n5 to 50, calm 5, a fall may be worse: false",
		},
		"a cold start": {
			hypothesis: readings("90 50 5", "[1, 99]"), method: one, says: "a = 50\n5 to 50, calm 5, a fall may be worse: true",
		},
		"a success rate":        {hypothesis: readings("100 60 99", "[0, 100]"), method: one, says: "a = 60\n60 to 99, calm 100"},
		"a dip under a ceiling": {hypothesis: readings("50 5 50", "[0, 999]"), method: one, says: "a fall may be worse: true"},
		"the first deviation": {
			hypothesis: readings("5 20 30", "[0, 9]"), method: one, checkedAt: []float64{2}, code: 1, says: "during the method | a = 20",
		},
		"a late deviation": {hypothesis: readings("5 5 30", "[0, 9]"), method: one, code: 1, says: "after the rollbacks"},
	})
}

func TestCausesOfDeviations(t *testing.T) {
	const cause = "A possible cause: edge1 has a staleness bound of 5s"
	misses := func(fields string) steps { return steps{timed, gauge("a", fields).tolerating("[1, 2]")} }
	denied := get("a", 403, "").tolerating("200")
	fresh := steps{gauge("g", "guarantee: 2")}
	stale := Config{StaleEdges: map[string]time.Duration{"edge1": 5 * time.Second}}
	busy := Config{EarlyTrouble: "writes failed"}
	violated := []check.Verdict{{Guarantee: 2, Result: check.Violated}, {Guarantee: 3, Result: check.Violated}}
	checkStories(t, map[string]story{
		"a stale edge denies a probe": {method: steps{timed, denied}, cfg: stale, code: 1, says: cause},
		"errors of another edge":      {method: misses("errors: edge2"), cfg: stale, code: 1, omits: cause},
		"a denial before the fault": {
			hypothesis: steps{denied}, method: steps{timed}, cfg: stale, code: 2, says: "before the first step", omits: cause,
		},
		"a busy machine and a pass": {method: steps{timed, rate}, cfg: busy, code: 2, says: "writes failed before any fault"},
		"a busy machine and a figure": {
			method: misses("errors: nodes"), cfg: busy, code: 2, says: "cannot be trusted",
		},
		"a busy machine and a denial":   {method: steps{timed, denied}, cfg: busy, code: 1},
		"a busy machine without faults": {method: misses("errors: nodes")[1:], cfg: busy, code: 1},
		"a violation that is withdrawn": {
			method: steps{timed, gauge("g", "guarantee: 3")}, cfg: busy, code: 2, says: "cannot be trusted",
		},
		"a violation at the end": {
			hypothesis: fresh, method: steps{timed}, guarantees: violated, cfg: busy, code: 1, says: "(Deviated)",
		},
		"guarantees are judged last": {hypothesis: fresh, method: fresh, cfg: Config{Running: true}, omits: "not exercised"},
		"fail_fast without a deviation": {
			method: steps{cut, front}, more: "runtime: {hypothesis: {fail_fast: true}}", code: 2, says: "at least a second",
		},
		"fail_fast cuts faults short": {
			method: steps{cut, denied}, more: "runtime: {hypothesis: {fail_fast: true}}", code: 1, omits: "tested nothing",
		},
		"a deviation and a short fault": {method: steps{cut, denied}, code: 1, says: "tested nothing | missing: The method's faults"},
	})
}

// A simulation does not pass a limit that the time of a real machine could exceed.
func TestSimulatedTimes(t *testing.T) {
	simulated := func(fault step, fields, tolerance string, code int) story {
		method := steps{fault, front, gauge("a", fields).tolerating(tolerance)}
		s := story{method: method, latency: 100 * time.Millisecond, cfg: Config{Simulated: true}, code: code}
		if code == 2 {
			s.says = "--accept simulated-time"
		}
		return s
	}
	narrow := inject("narrow", "fault: links edge1 nodes rate 16KB").pausing(1, 4)
	near := simulated(lasting, "latency: writes p50", "[0, 140]", 0)
	near.says = "may fail on real processes"
	deviated := simulated(lasting, "latency: writes p50", "[0, 50]", 1)
	deviated.omits = "doubt"
	checkStories(t, map[string]story{
		"writes need a disk":     simulated(lasting, "latency: writes p50", "[0, 110]", 2),
		"edges need no disk":     simulated(lasting, "latency: edges p50", "[0, 110]", 0),
		"one edge needs no disk": simulated(lasting, "latency: edge1 p50", "[0, 110]", 0),
		"DNS needs no disk":      simulated(lasting, "latency: dns p50", "[0, 110]", 0),
		"a cut link":             simulated(cut.pausing(1, 4), "latency: writes p50", "[0, 900]", 0),
		"a narrow link":          simulated(narrow, "latency: writes p50", "[0, 900]", 2),
		"errors are no times":    simulated(narrow, "errors: writes", "[0, 1]", 0),
		"nothing to recover":     simulated(narrow, "recovery: own", "[0, 900]", 0),
		"a near miss":            near,
		"a deviation":            deviated,
	})
}
