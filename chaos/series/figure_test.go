package series

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/leadership"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/evidence"
)

const second = staleness.Duration(time.Second)

// faultsWith returns a summary in which each effect on the writes belongs to a fault of ten seconds.
func faultsWith(effects ...measure.ServiceEffect) (s measure.Summary) {
	for _, effect := range effects {
		effect.Group = "writes"
		s.Effects = append(s.Effects, measure.Effect{To: new(10 * second), HasLaterFaults: true, Services: []measure.ServiceEffect{effect}})
	}
	return s
}

func describeReadings(readings []Reading) string {
	var all []string
	for _, r := range readings {
		relation := "="
		if r.IsLowerBound {
			relation = ">"
		}
		all = append(all, fmt.Sprint(r.Name, relation, r.Value))
	}
	return strings.Join(all, ", ")
}

func TestReadingsOfFaults(t *testing.T) {
	after := func(state measure.RecoveryState, seconds staleness.Duration) measure.ServiceEffect {
		return measure.ServiceEffect{Recovery: measure.Recovery{State: state, Time: seconds * second}}
	}
	quick, slow := after(measure.Recovered, 1), after(measure.Recovered, 3)
	background, incomplete := slow, slow
	failing := after(measure.RecoveryUnknown, 0)
	lasting := faultsWith(slow)
	lasting.Effects[0].To = nil
	background.Recovery.IsBackground = true
	incomplete.IsIncomplete = true
	failed := &measure.Latency{Time: 5 * second, IsFailure: true}
	stale := &measure.Staleness{Time: second, IsLowerBound: true}
	failing.Periods = map[experiment.Period]measure.Figures{
		experiment.PeriodDuring: {Requests: 10, ErrorPercent: new(60.0), P50: failed, Max: failed, Staleness: stale},
		experiment.PeriodAfter:  {Requests: 10, ErrorPercent: new(10.0), P50: &measure.Latency{Time: second}, Max: failed, Rate: new(1.0)},
	}
	ownBackground := background
	ownBackground.IsAtClient = true
	ownBackground.Periods = map[experiment.Period]measure.Figures{experiment.PeriodDuring: {Requests: 10, ErrorPercent: new(20.0)}}
	background.Periods = ownBackground.Periods
	for name, c := range map[string]struct {
		summary measure.Summary
		want    string
	}{
		"the worst fault":        {faultsWith(quick, slow, quick), "writes recovery=3000"},
		"a background":           {faultsWith(background, quick), "writes recovery=1000"},
		"a program's background": {faultsWith(ownBackground), "writes errors during=20"},
		"unseen requests":        {faultsWith(incomplete), ""},
		"too few requests":       {faultsWith(after(measure.RecoveryUnknown, 0)), ""},
		"another path":           {faultsWith(after(measure.NotExposed, 0)), ""},
		"a lasting fault":        {lasting, "writes recovery=3000"},
		"no recovery":            {faultsWith(after(measure.NotRecovered, 2)), "writes recovery>2000"},
		"one of two is open":     {faultsWith(after(measure.NotRecovered, 2), slow), "writes recovery>3000"},
		"ended with the fault":   {faultsWith(after(measure.Recovered, 10)), "writes recovery>10000"},
		"outlived the fault":     {faultsWith(after(measure.Recovered, 12)), "writes recovery=12000"},
		"periods": {faultsWith(failing), "writes errors during=60, writes p50 during>5000, writes max during>5000, " +
			"writes staleness during>1000, writes errors after=10, writes p50 after=1000"},
		"revoked access": {
			measure.Summary{Staleness: staleness.Summary{Places: []*staleness.Place{{Revocations: 1, Revoked: 2 * second}}}},
			"revoked access=2000",
		},
		"writes that never resumed": {
			measure.Summary{Leadership: leadership.Summary{
				Writes: 1, Longest: leadership.Offset(time.Second), Stops: []leadership.Stop{{Unfinished: true}},
			}},
			"writes stopped>1000",
		},
	} {
		if got := describeReadings(readingsOf(verdict.Outcome{}, c.summary)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestReadingsOfPrograms(t *testing.T) {
	e, problems := experiment.Parse([]byte(`title: t
method:
- {type: probe, name: time, tolerance: {type: range, target: stdout, range: [0, 1]}, provider: {type: process, path: echo, arguments: ["0.0004"]}}
- {type: probe, name: speed, tolerance: {type: range, target: stdout, range: [1, 5]}, provider: {type: process, path: echo, arguments: ["7"]}}
- {type: probe, name: count, tolerance: 0, provider: {type: process, path: echo, arguments: ["3"]}}
- {type: probe, name: word, provider: {type: process, path: echo, arguments: [NaN]}}
- {type: action, name: action, provider: {type: process, path: echo, arguments: ["9"]}}
`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	journal, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
	if err != nil {
		t.Fatal(err)
	}
	run := NewRun(verdict.ComputeOutcome(e, journal, nil, verdict.Config{}), measure.Summary{})
	want := []Reading{
		Figure{Name: "time", Prominence: asked}.at(0.0004),
		Figure{Name: "speed", Prominence: asked, HasFloor: true, MayFallBeWorse: true}.at(7),
		Figure{Name: "count", Prominence: ordinary, MayFallBeWorse: true}.at(3),
	}
	if !slices.Equal(run.Figures, want) || run.Status != evidence.Failed {
		t.Errorf("got %+v, want a failed run with %+v", run, want)
	}
}

func TestUnitsOfProbes(t *testing.T) {
	for provider, want := range map[string]Figure{
		"errors: edges":        {Unit: Percent, Resolution: 1},
		"errors: own":          {Unit: Percent, Resolution: 0.05},
		"latency: edges p50":   {Unit: Milliseconds, Resolution: 5},
		"staleness: edges max": {Unit: Milliseconds, Resolution: 100},
	} {
		e, problems := experiment.Parse([]byte("title: t\nmethod: [{type: probe, name: p, provider: {type: postern, " + provider + "}}]"))
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		journal, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
		if err != nil {
			t.Fatal(err)
		}
		if got := figureOf(verdict.Probe{Run: journal.Run[0]}); got.Unit != want.Unit || got.Resolution != want.Resolution {
			t.Errorf("%s: got %+v, want %+v", provider, got, want)
		}
	}
}

func TestWritesThatNeverResumedAreALowerBound(t *testing.T) {
	for _, isUnfinished := range []bool{false, true} {
		stops := leadership.Summary{Writes: 1, Stops: []leadership.Stop{{}, {Unfinished: isUnfinished}}}
		if got := readingsOf(verdict.Outcome{}, measure.Summary{Leadership: stops}); len(got) != 1 || got[0].IsLowerBound != isUnfinished {
			t.Errorf("got %+v, want a lower bound: %v", got, isUnfinished)
		}
	}
}

func TestWorstReadingOfSeveralFaultsCounts(t *testing.T) {
	custom := Figure{Name: "custom"}
	unclear := Figure{Name: "custom", MayFallBeWorse: true}
	for _, c := range []struct {
		first, second Reading
		want          string
	}{
		{probe.at(200.0004), probe.at(100), "200 from 200"},
		{probe.at(100), probe.over(200), "200 from 200, or more"},
		{rate.at(20), rate.at(10), "10 from 10"},
		{custom.at(1), custom.at(2), "2 from 1"},
		{custom.at(2), custom.at(1), "2 from 1, and a fall may be worse"},
		{unclear.at(1), custom.at(2), "2 from 1, and a fall may be worse"},
	} {
		var l readingList
		l.merge(c.first)
		l.merge(c.second)
		got := fmt.Sprintf("%g from %g", l[0].Value, l[0].spread().Lowest)
		if l[0].IsLowerBound {
			got += ", or more"
		}
		if l[0].MayFallBeWorse {
			got += ", and a fall may be worse"
		}
		if got != c.want {
			t.Errorf("%s at %g and %g: got %q, want %q", c.first.Name, c.first.Value, c.second.Value, got, c.want)
		}
	}
}

// A program that hangs sends few requests. A comparison must still be able to tell their failure from no failure.
func TestErrorsOfAHangingProgramExceedTheResolution(t *testing.T) {
	during := map[experiment.Period]measure.Figures{experiment.PeriodDuring: {Requests: 2, ErrorPercent: new(50.0)}}
	var l readingList
	l.addPeriod(measure.ServiceEffect{IsAtClient: true, Periods: during}, experiment.PeriodDuring, probe.Prominence)
	if l[0].Resolution >= l[0].Value {
		t.Errorf("%g%% of errors are within the resolution of %g%%", l[0].Value, l[0].Resolution)
	}
}

func TestOneOwnFailureExceedsTheResolution(t *testing.T) {
	during := map[experiment.Period]measure.Figures{experiment.PeriodDuring: {Requests: 100, ErrorPercent: new(1.0)}}
	for group, want := range map[string]bool{"own": true, "edges": false} {
		service := measure.ServiceEffect{Periods: during}
		service.Group = group
		var l readingList
		l.addPeriod(service, experiment.PeriodDuring, ordinary)
		if got := l[0].Value > l[0].Resolution; got != want {
			t.Errorf("%s: one failure in 100 has the resolution %g%%", group, l[0].Resolution)
		}
	}
}
