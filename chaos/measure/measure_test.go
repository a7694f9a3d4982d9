package measure

import (
	"math"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

var epoch = time.Unix(1e9, 0)

// step returns a fault between two seconds of a run.
func step(from, to float64) Step {
	at := func(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }
	return Step{Start: at(from), End: at(from), Cleared: at(to)}
}

// response describes the requests that are sent at one time. The zero value is one success after 10 ms.
type response struct {
	extraMs, retries int64
	fails            bool
}

// observe returns the effect of a fault from 5 s to 10 s on a client that sends a request every 100 ms for 20 s.
func observe(respond func(ms int64) response) ServiceEffect {
	s := &Set{Epoch: epoch}
	for ms := int64(50); ms < 20_000; ms += 100 {
		r := respond(ms)
		line := history.Line{Kind: history.UserRequest, Target: "edge1", Outcome: history.OK, Status: 200}
		line.Call = 1000 * ms
		line.Return = 1000 * (ms + 10 + r.extraMs)
		if r.fails {
			line.Outcome = history.Failed
		}
		for range 1 + r.retries {
			s.Add(line)
		}
	}
	return s.Summary([]Step{step(5, 10)}).Effects[0].Services[0]
}

func TestRecovery(t *testing.T) {
	failing := func(from, to int64) func(int64) response {
		return func(ms int64) response { return response{fails: ms >= from && ms < to} }
	}
	stalled := func(from, to int64) func(int64) response {
		return func(ms int64) (r response) {
			if ms >= from && ms < to {
				r.extraMs = to - ms
			}
			return r
		}
	}
	for _, test := range []struct {
		name    string
		respond func(int64) response
		want    string
	}{
		{"no effect", failing(0, 0), "unaffected"},
		{"errors until a failover", failing(5000, 6500), "1.56s"},
		{"waiting until a failover", stalled(5000, 6500), "1.51s"},
		{"errors that outlive the fault", failing(5000, 13_000), "8.06s (3.06s after the fault)"},
		{"errors that begin late", failing(8000, 9000), "4.06s"},
		{"errors to the end", failing(5000, 20_000), "not within 14.95s"},
		{"a few successes at the end", failing(5000, 19_500), "not within 14.45s"},
		{"an unrelated hiccup", stalled(14_000, 14_400), "unaffected"},
	} {
		if got := observe(test.respond).Recovery.String(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestRetryStormOutlivesItsTrigger(t *testing.T) {
	effect := observe(func(ms int64) response {
		switch {
		case ms < 5000:
			return response{}
		case ms < 10_000:
			return response{extraMs: 490, fails: ms%200 == 50}
		}
		return response{retries: 3, fails: true}
	})
	for period, want := range map[experiment.Period][3]float64{
		experiment.PeriodBefore: {10, 0, 10},
		experiment.PeriodDuring: {10, 50, 500},
		experiment.PeriodAfter:  {40, 100, 10},
	} {
		f := effect.Periods[period]
		got := [3]float64{*f.Rate, *f.ErrorPercent, calls.Milliseconds(time.Duration(f.P50.Time))}
		for i := range got {
			if math.Abs(got[i]-want[i]) > 0.025*want[i] {
				t.Errorf("%s: the rate, the errors and the median are %v, want %v", period, got, want)
			}
		}
		if hasP99 := f.P99 != nil; hasP99 != (period == experiment.PeriodAfter) {
			t.Errorf("%s: the p99 of %d requests is %v", period, f.Requests, f.P99)
		}
	}
}

func TestPeriodsOfSeveralFaults(t *testing.T) {
	window := func(from, to int64) calls.Window { return calls.Window{From: from * 1e6, To: to * 1e6} }
	for _, test := range []struct {
		name  string
		steps []Step
		// before and after belong to the second step.
		before, after calls.Window
	}{
		{"apart", []Step{step(2, 4), step(6, 8), step(9, 10)}, window(4, 6), window(8, 9)},
		{"inside another", []Step{step(2, 20), step(6, 8)}, window(2, 6), window(8, 20)},
		{"together", []Step{step(2, 5), step(2.01, 4.99), step(9, 10)}, window(0, 2), window(5, 9)},
		{"back to back", []Step{step(2, 4.02), step(4, 6.02), step(6, 8)}, window(0, 2), calls.Window{}},
	} {
		got := (&Set{Epoch: epoch}).Faults(test.steps)[1].Periods
		if got[experiment.PeriodBefore] != test.before || got[experiment.PeriodAfter] != test.after {
			t.Errorf("%s: got %v, want %v before and %v after", test.name, got, test.before, test.after)
		}
	}
}

func TestOwnRequestsUnderUnseenFault(t *testing.T) {
	for text, want := range map[string]bool{"links clients edge1 delay 100ms": true, "disk edge1 slow 1s": false} {
		s := &Set{Epoch: epoch}
		s.Add(history.Line{Kind: history.Fault, Call: 5e6, Value: text, Members: []string{"edge1"}})
		s.Add(history.Line{Kind: history.UserRequest, Target: "edge1", Outcome: history.OK, Status: 200, Call: 6e6, Return: 6e6})
		if got := s.Summary([]Step{step(5, 10)}).Effects[0].Services[0].IsIncomplete; got != want {
			t.Errorf("%s: IsIncomplete = %v, want %v", text, got, want)
		}
	}
}
