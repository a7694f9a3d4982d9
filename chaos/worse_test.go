package chaos

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/series"
	"github.com/posternhq/postern/internal/evidence"
)

// These are the names of the figures in which a client can be worse.
const (
	errorsFigure   = "own errors during"
	longestFigure  = "own max during"
	recoveryFigure = "own recovery"
)

// A worsening changes one setting of a client, which harms the listed figures under the faults of the listed kinds.
type worsening struct {
	name    string
	faults  []harm
	figures []string
	apply   func(*rand.Rand, *virtualClient)
}

var worsenings = []worsening{
	{"fewer retries", []harm{refusesAll, hangsAll, refusesSome, refusesFirst}, []string{errorsFigure},
		func(r *rand.Rand, c *virtualClient) { c.retries = r.IntN(c.retries) }},
	{"a longer backoff", []harm{refusesAll, refusesSome, refusesFirst}, []string{longestFigure, recoveryFigure},
		func(r *rand.Rand, c *virtualClient) { c.backoff *= time.Duration(2 + r.IntN(8)) }},
	{"a longer timeout", []harm{hangsAll}, []string{longestFigure, recoveryFigure},
		func(r *rand.Rand, c *virtualClient) { c.timeout *= time.Duration(2 + r.IntN(3)) }},
	{"more failures", []harm{refusesAll, refusesSome, refusesFirst}, []string{errorsFigure},
		func(r *rand.Rand, c *virtualClient) { c.extraFailures = 1 + r.IntN(2) }},
}

func drawTime(r *rand.Rand, low, high time.Duration) time.Duration {
	return (low + time.Duration(r.Int64N(int64(high-low)))).Round(time.Millisecond)
}

// A worse client never gets a better result. The expected values come from the clients' own logs.
func TestWorseClientGetsNoBetterResult(t *testing.T) {
	t.Run("beside a baseline", checkComparisons)
	t.Run("under a limit", checkLimits)
}

// checkLimits checks the contract with a program. A correct client passes, whatever it logs. No gate passes a client that has
// reported more failures than its limit allows, or has never met the fault. A hidden failure prevents a pass if the edges can count
// it, or if a persistent program logs it. A limit gives the same exit code as a flag and as a probe.
func checkLimits(t *testing.T) {
	seen := map[string]int{}
	seeds := uint64(150)
	if testing.Short() {
		seeds = 44
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 120))
		percent := []int{1, 4, 30, 99}[r.IntN(4)]
		f := virtualFault{
			kind:    []harm{refusesShare(percent), refusesShare(percent), refusesSome, refusesAll}[r.IntN(4)],
			lasts:   drawTime(r, 1500*time.Millisecond, 8*time.Second),
			hasLoad: r.IntN(3) > 0,
		}
		c := virtualClient{
			isPersistent:  r.IntN(2) == 0,
			interval:      []time.Duration{50 * time.Millisecond, 300 * time.Millisecond, 2 * time.Second}[r.IntN(3)],
			retries:       []int{0, 0, 3}[r.IntN(3)],
			backoff:       drawTime(r, 10*time.Millisecond, 200*time.Millisecond),
			hidesFailures: r.IntN(2) == 0,
		}
		limit := []float64{0, 1, 20}[r.IntN(3)]
		c.ignoresStatus = c.hidesFailures && f.kind != refusesSome && r.IntN(2) == 0
		c.breaksLater = !c.hidesFailures && r.IntN(5) == 0
		c.bannerLines = 3 * r.IntN(2)
		if !c.hidesFailures && r.IntN(4) == 0 {
			f.kind = hangsAll
			c.timeout = 4 * time.Second
			limit = 100
		}
		if f.kind == refusesShare(percent) {
			c.extraCalls = r.IntN(3)
			c.renewsToken = r.IntN(3) == 0
		}
		c.logsRetries = r.IntN(2) == 0
		const provider = "{type: postern, errors: own, period: during}"
		probe := fmt.Sprintf("- {type: probe, name: errors, tolerance: [0, %g], provider: %s}", limit, provider)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Logf("%+v, %+v, with the limit %g%%", f, c, limit)
			flag := virtualGate{threshold: fmt.Sprintf("%s <= %g%%", errorsFigure, limit)}
			run := runVirtually(t, f, c, flag, seed)
			kind := classify(run, c, limit)
			seen[kind]++
			// A team whose persistent program only logs follows the advice. The other clients must not gain from that flag.
			if c.isPersistent && c.logsRetries && (!c.hidesFailures || c.ignoresStatus || kind == correctClient) {
				flag.accept = []string{evidence.DoubtStandardError}
				run = runVirtually(t, f, c, flag, seed)
			}
			code := run.result.Outcome.ExitCode
			if kind != unclearClient && (code == 0) != (kind == correctClient) {
				t.Errorf("a client that %s gets the exit code %d: %s", kind, code, run.result.Outcome.Sentence)
			}
			for _, gate := range []virtualGate{{probe: probe}, {probe: probe, isWholeFile: true}} {
				gate.accept = flag.accept
				if other := runVirtually(t, f, c, gate, seed).result.Outcome; other.ExitCode != code {
					t.Errorf("the flag gives %d, and %+v gives %d: %s", code, gate, other.ExitCode, other.Sentence)
				}
			}
			compared := runVirtually(t, f, c, virtualGate{isCompared: true}, seed).result.Outcome
			if compared.ExitCode == 0 && (kind == hidingClient || kind == luckyClient) {
				t.Errorf("a client that %s counts in a comparison: %s", kind, compared.Sentence)
			}
		})
	}
	for _, kind := range []string{correctClient, failingClient, hidingClient, luckyClient} {
		if seen[kind] < int(seeds/15) {
			t.Errorf("only %d clients were drawn of which the log shows that each %s", seen[kind], kind)
		}
	}
}

// These are the kinds of clients, as their own logs show them.
const (
	correctClient = "meets the fault and the limit"
	failingClient = "misses the limit"
	hidingClient  = "misses the limit, and hides that"
	luckyClient   = "never meets the fault"
	unclearClient = "may pass or not"
)

func classify(run virtualRun, c virtualClient, limit float64) string {
	hasMet := slices.ContainsFunc(run.log, func(r loggedRequest) bool { return r.hasMetFault })
	hasFailed := slices.ContainsFunc(run.log, func(r loggedRequest) bool { return r.hasFailed })
	// The world counts only the hits of faults at the edges.
	hasTrueHits := !slices.Contains([]harm{refusesSome, refusesAll, hangsAll}, run.fault.kind)
	logsFailures := c.isPersistent && !c.ignoresStatus
	canEdgesCount := run.fault.kind != refusesSome && !c.renewsToken
	switch {
	case !hasMet && hasTrueHits:
		return luckyClient
	case hasFailed && c.hidesFailures && !logsFailures && !canEdgesCount:
		return unclearClient
	case run.truth(errorsFigure) > limit && c.hidesFailures:
		return hidingClient
	case run.truth(errorsFigure) > limit:
		return failingClient
	case !hasMet || hasFailed && c.hidesFailures || c.breaksLater:
		return unclearClient
	}
	return correctClient
}

// checkComparisons checks that a gate with a baseline passes an equal client, and no worse one.
func checkComparisons(t *testing.T) {
	failedGates := map[string]int{}
	seeds := uint64(80)
	if testing.Short() {
		seeds = 16
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 112))
		w := worsenings[seed%uint64(len(worsenings))]
		f := virtualFault{kind: w.faults[r.IntN(len(w.faults))], lasts: drawTime(r, 1500*time.Millisecond, 8*time.Second)}
		better := virtualClient{
			isPersistent: r.IntN(2) == 0,
			interval:     drawTime(r, 20*time.Millisecond, 300*time.Millisecond),
			retries:      1 + r.IntN(4),
			backoff:      drawTime(r, 200*time.Millisecond, 1500*time.Millisecond),
			timeout:      drawTime(r, 300*time.Millisecond, 1500*time.Millisecond),
		}
		worse := better
		w.apply(r, &worse)
		limit := []float64{0, 10, 25}[r.IntN(3)]
		t.Run(fmt.Sprintf("seed %d, %s", seed, w.name), func(t *testing.T) {
			t.Logf("%+v, %+v, then %+v, with the limit %g%%", f, better, worse, limit)
			before := repeat(t, f, better, 4*seed)
			again := repeat(t, f, better, 4*seed+1000)
			after := repeat(t, f, worse, 4*seed)
			if got := seriesOf(again).SummarizeAgainst(seriesOf(before), "", &limit); got.Evidence.Status() == evidence.Failed {
				t.Errorf("an equal client fails: %s", got.Sentence)
			}
			gate := seriesOf(after).SummarizeAgainst(seriesOf(before), "", &limit)
			for _, figure := range w.figures {
				checkNoBetterFigure(t, figure, before, after)
				if !isWorseInEveryRun(figure, before, after, limit, better.interval) {
					continue
				}
				failedGates[w.name]++
				if gate.Evidence.Status() == evidence.Observed {
					t.Errorf("%s is worse in every run, and the gate passes: %s", figure, gate.Sentence)
				}
			}
		})
	}
	for _, w := range worsenings {
		if failedGates[w.name] < int(seeds/16) {
			t.Errorf("only %d clients with %s had to fail the gate", failedGates[w.name], w.name)
		}
	}
}

// repeat performs the runs of a series, and compares each result with the client's log.
func repeat(t *testing.T, f virtualFault, c virtualClient, firstSeed uint64) (runs []virtualRun) {
	for i := range uint64(estimate.MinRunsToCompare) {
		run := runVirtually(t, f, c, virtualGate{isCompared: true}, firstSeed+i)
		checkFiguresAreOwn(t, run)
		runs = append(runs, run)
	}
	return runs
}

func seriesOf(runs []virtualRun) *series.Series {
	s := &series.Series{Values: []string{""}, Repeat: len(runs)}
	for _, run := range runs {
		s.Add(series.NewRun(run.result.Outcome, run.result.Summary))
	}
	return s
}

// during returns the logged requests that overlap the fault.
func (run virtualRun) during() []loggedRequest {
	return slices.DeleteFunc(slices.Clone(run.log), func(r loggedRequest) bool { return r.end.Before(run.from) || !r.start.Before(run.to) })
}

// truth returns a figure as the client knows it, in percent or in milliseconds.
func (run virtualRun) truth(figure string) float64 {
	var failed float64
	var longest time.Duration
	for _, r := range run.during() {
		longest = max(longest, r.end.Sub(r.start))
		if r.hasFailed {
			failed++
		}
	}
	switch figure {
	case errorsFigure:
		return 100 * failed / float64(len(run.during()))
	case longestFigure:
		return float64(longest.Milliseconds())
	}
	return float64(run.recovery().Milliseconds())
}

// recovery returns the time until every request that met the fault had ended, and the last of them or a later one had succeeded.
func (run virtualRun) recovery() time.Duration {
	recovered := run.from
	last := -1
	for i, r := range run.log {
		if r.hasMetFault {
			last = i
			recovered = slices.MaxFunc([]time.Time{recovered, r.end}, time.Time.Compare)
		}
	}
	if last < 0 {
		return 0
	}
	success := run.stopped
	for _, r := range run.log[last:] {
		if !r.hasFailed && r.end.Before(success) {
			success = r.end
		}
	}
	return max(recovered.Sub(run.from), success.Sub(run.from))
}

// mayBeHiccups reports whether the last request that met the fault was delayed so briefly, and so late, that a busy
// machine could have done the same.
func (run virtualRun) mayBeHiccups() bool {
	for _, r := range slices.Backward(run.log) {
		if r.hasMetFault {
			return run.fault.kind == refusesSome && !r.hasFailed && r.end.Sub(r.start) < 1200*time.Millisecond
		}
	}
	return false
}

func (run virtualRun) reading(figure string) (r series.Reading, found bool) {
	readings := series.NewRun(run.result.Outcome, run.result.Summary).Figures
	i := slices.IndexFunc(readings, func(r series.Reading) bool { return r.Name == figure })
	if i < 0 {
		return r, false
	}
	return readings[i], true
}

// isClose allows for the histogram's precision.
func isClose(got, want float64) bool { return math.Abs(got-want) <= 0.021*want+1 }

func checkFiguresAreOwn(t *testing.T, run virtualRun) {
	t.Helper()
	own := run.result.Effects[0].Services[0]
	during := own.Periods[experiment.PeriodDuring]
	failed := len(slices.DeleteFunc(run.during(), func(r loggedRequest) bool { return !r.hasFailed }))
	if during.Requests != len(run.during()) || during.Errors != failed {
		t.Errorf("got %d errors in %d requests, and the client has %d in %d", during.Errors, during.Requests, failed, len(run.during()))
	}
	if got, _ := run.reading(longestFigure); !isClose(got.Value, run.truth(longestFigure)) {
		t.Errorf("the longest request took %gms, and the client has %gms", got.Value, run.truth(longestFigure))
	}
	got, _ := run.reading(recoveryFigure)
	isUnknown := own.Recovery.State == measure.RecoveryUnknown && run.recovery() == 0
	if !isClose(got.Value, run.truth(recoveryFigure)) && !run.mayBeHiccups() && !isUnknown {
		t.Errorf("the recovery is %q, and the client has %v", own.Recovery, run.recovery())
	}
}

// checkNoBetterFigure compares the runs that had the same seed.
func checkNoBetterFigure(t *testing.T, figure string, before, after []virtualRun) {
	t.Helper()
	for i := range before {
		old, _ := before[i].reading(figure)
		changed, _ := after[i].reading(figure)
		isWorse := after[i].truth(figure) >= before[i].truth(figure)
		if isWorse && changed.Value < old.Value && !isClose(changed.Value, old.Value) && !after[i].mayBeHiccups() {
			t.Errorf("%s falls from %g to %g, but the clients have %g and %g",
				figure, old.Value, changed.Value, before[i].truth(figure), after[i].truth(figure))
		}
	}
}

// isWorseInEveryRun reports whether each new run exceeds each old run by more than the limit. A time must also differ by more
// than the pause between two requests, and a share by a whole request.
func isWorseInEveryRun(figure string, before, after []virtualRun, percent float64, interval time.Duration) bool {
	for _, old := range before {
		for _, changed := range after {
			least := float64((interval + 150*time.Millisecond).Milliseconds()) + 0.05*old.truth(figure)
			if figure == errorsFigure {
				least = 99 / float64(len(changed.during()))
			}
			isUnclear := figure == recoveryFigure && changed.mayBeHiccups()
			if isUnclear || changed.truth(figure)-old.truth(figure) <= max(least, old.truth(figure)*percent/100) {
				return false
			}
		}
	}
	return true
}
