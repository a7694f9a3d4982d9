package measure

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

// rampStep is a fault whose true times, in milliseconds, lie a little inside the times that the history records.
type rampStep struct {
	text     string
	from, to int64
	// A request that the fault selects gets the delay, and then fails if fails is true.
	share   float64
	delayMs int64
	fails   bool
	// failed counts the requests that the fault has failed.
	failed int
}

var rampSteps = []rampStep{
	{text: "api all slow 1ms"},
	{text: "api all status 503", share: 1, fails: true},
	{text: "api all status 429 20%", share: 0.2, fails: true},
	{text: "api all slow 600ms", share: 1, delayMs: 600},
	{text: "api all slow 9s 30%", share: 0.3, delayMs: 9000},
	{text: "api all slow 1h 30%", share: 0.3, delayMs: 4000, fails: true},
}

// Each step gets only the failures and the delays that it has caused, and loses only a few of them at its ends.
func TestRequestsBelongToTheStepThatTheyGot(t *testing.T) {
	const stepMs, intervalMs = 2000, 5
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 5))
		s := &Set{Epoch: epoch}
		var ramp []rampStep
		var steps []Step
		for i := range int64(4) {
			drawn := rampSteps[r.IntN(len(rampSteps))]
			start := stepMs * (i + 1)
			drawn.from = start + 5 + r.Int64N(30)
			drawn.to = start + stepMs + 5
			ramp = append(ramp, drawn)
			s.Add(history.Line{Kind: history.Fault, Key: fmt.Sprint(i), Call: 1000 * start, Value: drawn.text})
			s.Add(history.Line{Kind: history.Healed, Key: fmt.Sprint(i), Call: 1000 * (drawn.to + 5 + r.Int64N(70))})
			steps = append(steps, step(float64(start)/1000, float64(start+stepMs)/1000))
		}
		// A program that starts anew for each request calls the API some time after its start.
		startMs := []int64{0, 20, 200}[r.IntN(3)]
		for ms := int64(0); ms < 6*stepMs; ms += intervalMs {
			line := history.Line{Kind: history.UserRequest, Target: history.AtClient, Outcome: history.OK}
			line.Call = 1000 * ms
			line.Return = 1000 * (ms + startMs + 2)
			for i := range ramp {
				if f := &ramp[i]; ms+startMs >= f.from && ms+startMs < f.to && r.Float64() < f.share {
					f.affect(&line)
				}
			}
			s.Add(line)
		}
		effects := s.Summary(steps).Effects
		for i, f := range ramp {
			got := effects[i].Services[0].Periods[experiment.PeriodDuring]
			mayLose := int(float64(2*startMs+250)/intervalMs*f.share) + 10
			if got.Errors > f.failed || got.Errors < f.failed-mayLose {
				t.Errorf("seed %d: %q has %d errors, and has caused %d", seed, f.text, got.Errors, f.failed)
			}
			if want := time.Duration(startMs+2+f.delayMs) * time.Millisecond; time.Duration(got.Max.Time) != want {
				t.Errorf("seed %d: the slowest request of %q took %v, want %v", seed, f.text, got.Max.Time, want)
			}
			if i > 0 && *effects[i-1].To > effects[i].From {
				t.Errorf("seed %d: %q overlaps %q", seed, effects[i-1].Title(), effects[i].Title())
			}
		}
	}
}

func (f *rampStep) affect(request *history.Line) {
	request.Return += 1000 * f.delayMs
	if f.fails {
		request.Outcome = history.Failed
		f.failed++
	}
}

// The first fault lasts from 2 s to 5.05 s, and the second begins at 5 s.
func TestFailuresAtAHandover(t *testing.T) {
	type request struct{ sentMs, endedMs int64 }
	for name, c := range map[string]struct {
		second      string
		failed      []request
		first, then int
	}{
		"the only failure":               {"api all status 503 first 1", []request{{5020, 5030}}, 0, 1},
		"beside the first's failures":    {"api all slow 1ms", []request{{3000, 3010}, {5020, 5030}}, 1, 0},
		"beside the second's failures":   {"api all status 503", []request{{5020, 5030}, {6000, 6010}}, 0, 1},
		"a timeout":                      {"api all status 503", []request{{4000, 5500}, {6000, 6010}}, 1, 1},
		"a timeout under a backend":      {"backend b:80 refuse", []request{{4000, 5500}, {6000, 6010}}, 1, 1},
		"a request of a killed edge":     {"process edge1 kill", []request{{4000, 5010}, {6000, 6010}}, 0, 1},
		"a request of a lost zone":       {"zone us-west-2a down", []request{{4000, 5010}, {6000, 6010}}, 0, 1},
		"a timeout beside a killed node": {"process n1 kill", []request{{4000, 5500}}, 1, 0},
	} {
		s := recordAt(history.AtClient, false, failing(0, 0))
		s.Add(history.Line{Kind: history.Fault, Key: "2", Call: 5e6, Value: c.second})
		for _, r := range c.failed {
			s.Add(history.Line{
				Kind: history.UserRequest, Target: history.AtClient, Outcome: history.Failed,
				Call: 1000 * r.sentMs, Return: 1000 * r.endedMs,
			})
		}
		faults := s.Faults([]Step{step(2, 5.05), step(5, 8)})
		first := s.Calls.StatsIn(calls.Own, faults[0].During())
		then := s.Calls.StatsIn(calls.Own, faults[1].During())
		if first.Failed != c.first || then.Failed != c.then {
			t.Errorf("%s: the steps have %d and %d failures, want %d and %d", name, first.Failed, then.Failed, c.first, c.then)
		}
	}
}
