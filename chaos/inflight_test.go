package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
)

// A program that sends its requests concurrently keeps printing while some of them hang. No gate may miss those requests.
func TestRequestsInFlightCount(t *testing.T) {
	const probe = "- {type: probe, name: max, tolerance: [0, %d], provider: {type: postern, latency: own max, period: during}}"
	for seed := range uint64(24) {
		r := rand.New(rand.NewPCG(seed, 129))
		target := []string{"api all", "calls all"}[seed%2]
		delay := drawTime(r, time.Second, 28*time.Second)
		f := virtualFault{kind: harm(fmt.Sprintf("%s slow %v %d%%", target, delay, 30+r.IntN(50))), lasts: 2 * time.Second}
		c := virtualClient{isPersistent: true, isConcurrent: true, interval: drawTime(r, 20*time.Millisecond, 100*time.Millisecond)}
		for limit, want := range map[time.Duration]int{delay * 9 / 10: 1, delay * 11 / 10: 0} {
			flag := virtualGate{threshold: fmt.Sprintf("%s < %v", longestFigure, limit)}
			for _, gate := range []virtualGate{flag, {probe: fmt.Sprintf(probe, limit.Milliseconds())}} {
				run := runVirtually(t, f, c, gate, seed)
				if outcome := run.result.Outcome; outcome.ExitCode != want {
					t.Errorf("%s, %+v: got the exit code %d, want %d: %s", f.kind, gate, outcome.ExitCode, want, outcome.Sentence)
				}
				if got := run.result.Effects[0].Services[0].Periods[experiment.PeriodDuring].Requests; got < run.sentDuringFault {
					t.Errorf("%s: the figures have %d of %d requests", f.kind, got, run.sentDuringFault)
				}
			}
		}
	}
}

func TestOverdueRequestsPreventAPass(t *testing.T) {
	f := virtualFault{kind: "api all slow 2m 30%", lasts: 2 * time.Second}
	c := virtualClient{isPersistent: true, isConcurrent: true, interval: 50 * time.Millisecond}
	outcome := runVirtually(t, f, c, virtualGate{threshold: longestFigure + " < 1s"}, 1).result.Outcome
	if !slices.Contains(outcome.Evidence.OpenDoubts(), "unfinished-requests") {
		t.Errorf("got %s", outcome.Sentence)
	}
}

func TestASlowResponseGetsTimeToBePrinted(t *testing.T) {
	const minute = int64(time.Minute / time.Microsecond)
	for name, c := range map[string]struct {
		line   history.Line
		in     calls.Window
		isOpen bool
	}{
		"a slow response":          {history.Line{Call: minute, Return: 3 * minute}, calls.Window{}, true},
		"a fast response":          {history.Line{Call: 3 * minute, Return: 3 * minute}, calls.Window{}, false},
		"an old response":          {history.Line{Return: minute}, calls.Window{}, false},
		"a response of other time": {history.Line{Call: minute, Return: 3 * minute}, calls.Window{To: 1, IsFaulty: true}, false},
	} {
		w := &inFlightWatch{edges: &virtualWorld{}, measures: &measure.Set{Epoch: time.Now().Add(-2 * time.Minute)}}
		w.addFinished(c.line)
		if got := w.longestWait(t.Context(), c.in); got > 0 != c.isOpen || w.overdue > 0 {
			t.Errorf("%s: got the wait %v, and %d overdue requests", name, got, w.overdue)
		}
	}
}

func TestAnOverdueRequestIsRemembered(t *testing.T) {
	edges := &heldRequests{inFlight: []history.Line{{}}}
	w := &inFlightWatch{edges: edges, measures: &measure.Set{Epoch: time.Now().Add(-2 * calls.UserRequestTimeout)}}
	w.longestWait(t.Context(), calls.Window{})
	// The client gives up after the probe, and before the run ends.
	edges.inFlight = nil
	if got := w.awaitReports(t.Context()); got != 1 {
		t.Errorf("got %d overdue requests, want the one that the probe has seen", got)
	}
}

type heldRequests struct{ inFlight []history.Line }

func (*heldRequests) RecordFinishedRequests(context.Context) {}
func (h *heldRequests) InFlight() []history.Line             { return h.inFlight }
