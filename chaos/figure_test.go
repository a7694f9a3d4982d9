package chaos

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// percentile returns a latency from the client's own log, in milliseconds.
func (run virtualRun) percentile(percent float64) float64 {
	var latencies []time.Duration
	for _, r := range run.during() {
		latencies = append(latencies, r.end.Sub(r.start))
	}
	slices.Sort(latencies)
	return 1000 * latencies[int(math.Ceil(percent/100*float64(len(latencies))))-1].Seconds()
}

func TestPercentilesAreTheClientsOwn(t *testing.T) {
	codes := map[int]int{}
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 96))
		percentile := []struct {
			percent float64
			needs   int
		}{{50, 5}, {75, 5}, {90, 10}, {95, 20}, {99, 100}, {99.9, 1000}}[r.IntN(6)]
		f := virtualFault{kind: harm(fmt.Sprintf("api all slow 600ms %d%%", 15+r.IntN(50)))}
		f.lasts = drawTime(r, 2*time.Second, 8*time.Second)
		c := virtualClient{isPersistent: r.IntN(2) == 0, isConcurrent: r.IntN(2) == 0}
		c.interval = drawTime(r, 20*time.Millisecond, time.Second/4)
		figure := fmt.Sprintf("own p%g during", percentile.percent)
		run := runVirtually(t, f, c, virtualGate{threshold: figure + " < 300ms"}, seed)
		outcome := run.result.Outcome
		codes[outcome.ExitCode]++
		if len(run.during()) < percentile.needs {
			want := fmt.Sprintf("needs at least %d requests, but had %d;", percentile.needs, len(run.during()))
			if outcome.ExitCode != 2 || !strings.Contains(outcome.Sentence, want) {
				t.Errorf("seed %d: got %q, want %q", seed, outcome.Sentence, want)
			}
			continue
		}
		want := run.percentile(percentile.percent)
		if got, _ := run.reading(figure); !isClose(got.Value, want) || (outcome.ExitCode == 0) != (want < 300) {
			t.Errorf("seed %d: %s is %g ms, and the client has %g ms: %s", seed, figure, got.Value, want, outcome.Sentence)
		}
	}
	if min(codes[0], codes[1], codes[2]) < 3 {
		t.Errorf("the runs had the exit codes %v", codes)
	}
}

func TestThresholdsOnOtherFigures(t *testing.T) {
	refusing := virtualFault{kind: refusesShare(30), lasts: 3 * time.Second}
	hanging := virtualFault{kind: "api all slow 5s", lasts: 3 * time.Second}
	c := virtualClient{isPersistent: true, interval: 50 * time.Millisecond}
	for _, test := range []struct {
		fault     virtualFault
		threshold string
		code      int
		says      string
	}{
		{refusing, "own errors < 30%", 0, "was met"},
		{refusing, "own errors < 1%", 1, "was missed"},
		{refusing, "own recovery after < 1s", 0, "was met"},
		{refusing, "own errors before <= 0%", 2, "--accept failed-requests"},
		{refusing, "own p95 during < 1s", 1, "it was at least 5"},
		{refusing, "own p95 during < 9s", 2, "use a lower limit"},
		{refusing, "edge1 errors < 1%", 2, "no call to edge1"},
		{refusing, "edges p50 during < 1s", 2, "raise --rate"},
		{hanging, "own p50 during < 9s", 2, "needs at least 5 requests"},
	} {
		outcome := runVirtually(t, test.fault, c, virtualGate{threshold: test.threshold}, 1).result.Outcome
		if outcome.ExitCode != test.code || !strings.Contains(outcome.Sentence, test.says) {
			t.Errorf("%s: got the exit code %d and %q, want %d and %q",
				test.threshold, outcome.ExitCode, outcome.Sentence, test.code, test.says)
		}
	}
}

func TestPercentileOfAnUntimedProgram(t *testing.T) {
	f := virtualFault{kind: "api all slow 1ms", lasts: 3 * time.Second}
	c := virtualClient{isPersistent: true, isUntimed: true, interval: 50 * time.Millisecond}
	for threshold, needsTimes := range map[string]bool{"own p50 during < 1s": true, "own p95 < 1s": true, "own errors during < 1%": false} {
		outcome := runVirtually(t, f, c, virtualGate{threshold: threshold}, 1).result.Outcome
		if strings.Contains(outcome.Sentence, "ok 12ms") != needsTimes || (outcome.ExitCode == 2) != needsTimes {
			t.Errorf("%s: got %q", threshold, outcome.Sentence)
		}
	}
}

func TestFigureWithTooFewRequestsIsInconclusive(t *testing.T) {
	f := virtualFault{kind: "api all slow 1ms", lasts: 3 * time.Second}
	c := virtualClient{isPersistent: true, interval: 100 * time.Millisecond}
	for figure, code := range map[string]int{"own p95 during": 0, "own p99 during": 2} {
		outcome := runVirtually(t, f, c, virtualGate{figure: figure}, 1).result.Outcome
		if outcome.ExitCode != code || strings.Contains(outcome.Sentence, "needs at least 100 requests") != (code == 2) {
			t.Errorf("%s: got %q", figure, outcome.Sentence)
		}
	}
}
