package series

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/file/textfile"
)

var (
	probe      = Figure{Name: "probe", Unit: Milliseconds, Prominence: asked, Resolution: 10}
	otherProbe = Figure{Name: "other probe", Unit: Milliseconds, Prominence: asked, Resolution: 10}
	latency    = Figure{Name: "latency", Unit: Milliseconds, Prominence: ordinary, Resolution: 5, IsLatency: true}
	rate       = Figure{Name: "rate", Unit: PerSecond, Resolution: 1}
	throughput = Figure{Name: "throughput", Prominence: asked, HasFloor: true}
)

func (f Figure) at(value float64) Reading { return Reading{Figure: f, Value: value} }
func (f Figure) over(value float64) Reading {
	return Reading{Figure: f, Value: value, IsLowerBound: true}
}

// runsOf returns a series of five equal runs that have passed.
func runsOf(readings ...Reading) *Series {
	return &Series{Values: []string{""}, Repeat: 5, Runs: slices.Repeat([]Run{{Status: evidence.Observed, Figures: readings}}, 5)}
}

// varied returns a series with the values a and b.
func varied(a, b float64) *Series {
	s := &Series{Varied: "v", Values: []string{"a", "b"}, Repeat: 5, Runs: slices.Concat(runsOf(probe.at(a)).Runs, runsOf(probe.at(b)).Runs)}
	for i := range s.Runs {
		s.Runs[i].Value = s.Values[i/5]
	}
	return s
}

// noisy spreads the last figure of each run from a fifth to five times its value.
func noisy(s *Series) *Series {
	for i, factor := range []float64{0.2, 0.5, 1, 2, 5} {
		figures := slices.Clone(s.Runs[i].Figures)
		figures[len(figures)-1].Value *= factor
		s.Runs[i].Figures = figures
	}
	return s
}

func TestGateDecisions(t *testing.T) {
	const passes, fails, cannotTell = evidence.Observed, evidence.Failed, evidence.Missing
	same := probe.at(1000)
	for name, c := range map[string]struct {
		before, after *Series
		figure        string
		want          evidence.Status
	}{
		"just within the limit":        {runsOf(same), runsOf(probe.at(1240)), "", passes},
		"just above the limit":         {runsOf(same), runsOf(probe.at(1260)), "", fails},
		"better":                       {runsOf(same), runsOf(probe.at(100)), "", passes},
		"within the resolution":        {runsOf(probe.at(4)), runsOf(probe.at(12)), "", passes},
		"a lower bound":                {runsOf(same), runsOf(probe.over(1000)), "", cannotTell},
		"a lower bound that is worse":  {runsOf(same), runsOf(probe.over(2000)), "", fails},
		"the main figure has vanished": {runsOf(latency.at(9), rate.at(5)), runsOf(rate.at(5)), "", cannotTell},
		"a probe has vanished":         {runsOf(same, otherProbe.at(9)), runsOf(same), "", cannotTell},
		"another figure has vanished":  {runsOf(same, latency.at(9)), runsOf(same), "", passes},
		"a probe is new":               {runsOf(same), runsOf(same, otherProbe.at(9)), "", cannotTell},
		"a noisy second probe":         {runsOf(same, otherProbe.at(100)), noisy(runsOf(same, otherProbe.at(100))), "", cannotTell},
		"no figures":                   {runsOf(), runsOf(), "", cannotTell},
		"another figure is new":        {runsOf(same), runsOf(same, latency.at(9)), "", passes},
		"the named figure is new":      {runsOf(same), runsOf(same, latency.at(9)), "latency", cannotTell},
		"another figure is worse":      {runsOf(same, latency.at(10)), runsOf(same, latency.at(100)), "", fails},
		"another figure is noisy":      {runsOf(same, latency.at(100)), noisy(runsOf(same, latency.at(100))), "", passes},
		"a failure is no latency":      {runsOf(same, latency.at(10)), runsOf(same, latency.over(5000)), "", passes},
		"the main latency has failed":  {runsOf(latency.at(10)), runsOf(latency.over(5000)), "", fails},
		"a rate rises":                 {runsOf(same, rate.at(10)), runsOf(same, rate.at(100)), "", passes},
		"the named rate rises":         {runsOf(same, rate.at(10)), runsOf(same, rate.at(100)), "rate", fails},
		"the named rate falls":         {runsOf(same, rate.at(100)), runsOf(same, rate.at(10)), "rate", fails},
		"the named rate stays":         {runsOf(same, rate.at(100)), runsOf(same, rate.at(90)), "rate", passes},
		"a throughput falls":           {runsOf(throughput.at(100)), runsOf(throughput.at(10)), "", cannotTell},
		"each value stays":             {varied(100, 1000), varied(100, 1000), "", passes},
		"one value is worse":           {varied(1000, 100), varied(1000, 500), "", fails},
		"values against one baseline":  {runsOf(same), varied(100, 1000), "", passes},
		"one value exceeds it":         {runsOf(same), varied(100, 2000), "", fails},
	} {
		if got := c.after.SummarizeAgainst(c.before, c.figure, new(25.0)); got.Evidence.Status() != c.want {
			t.Errorf("%s: got %v (%s), want %v", name, got.Evidence.Status(), got.Sentence, c.want)
		}
	}
}

func TestChangesWithoutAGate(t *testing.T) {
	for want, pair := range map[Change][2]Reading{
		Worse:      {probe.at(100), probe.at(200)},
		Better:     {probe.at(200), probe.at(100)},
		Same:       {probe.at(100), probe.at(105)},
		CannotTell: {probe.at(200), probe.over(100)},
		Higher:     {rate.at(10), rate.at(20)},
		Lower:      {rate.at(20), rate.at(10)},
	} {
		got := runsOf(pair[1]).SummarizeAgainst(runsOf(pair[0]), "", nil)
		if got.Differences[0].Change != want || got.Evidence.Status() != evidence.Observed {
			t.Errorf("got %q, want a pass with the change %q", got.Sentence, want)
		}
	}
}

func TestOneRunDecidesTheSeries(t *testing.T) {
	s := runsOf(probe.at(1))
	for i, status := range []evidence.Status{evidence.Observed, evidence.Missing, evidence.Failed} {
		s.Runs[i].Status = status
		if got := s.Summarize("").Evidence.Status(); got != status {
			t.Errorf("got %v, want %v", got, status)
		}
	}
	if got := runsOf(probe.at(1)).Summarize("latency"); got.Evidence.Status() != evidence.Missing {
		t.Errorf("without the named figure, got %q, want no pass", got.Sentence)
	}
}

func TestRunThatCannotBePerformed(t *testing.T) {
	s := &Series{Values: []string{""}, Repeat: 1}
	s.Execute(t.Context(), Plan{
		Parallel: 1,
		Perform:  func(context.Context, int, uint64) (Run, error) { return runWith(1), errors.New("no port") },
		Progress: func(Run, int, time.Duration) {},
	})
	if got := s.Summarize(""); got.Evidence.Status() != evidence.Missing || !strings.Contains(got.Sentence, "no port") {
		t.Errorf("got %q, want an inconclusive series and the cause", got.Sentence)
	}
}

func TestCheckBaseline(t *testing.T) {
	for want, baseline := range map[string]*Series{
		"simulated and real": {IsSimulated: true},
		"varies w":           {Varied: "w", Values: []string{"a", "b"}},
		"no runs with v=b":   {Varied: "v", Values: []string{"a"}},
	} {
		if err := varied(1, 2).CheckBaseline(baseline); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := errors.Join(varied(1, 2).CheckBaseline(runsOf()), varied(1, 2).CheckBaseline(varied(3, 4))); err != nil {
		t.Error(err)
	}
}

func TestLoadRefusesOtherFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), jsonFile)
	const valid = `{"values": [""], "runs": [{}]}`
	for _, text := range []string{valid, "{}", `{"values": ["a"], "runs": [{}]}`, valid + strings.Repeat(" ", textfile.MaxBytes)} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); (err == nil) != (text == valid) {
			t.Errorf("Load of %d bytes returned %v", len(text), err)
		}
	}
}

func TestChartMarksLowerBounds(t *testing.T) {
	for reading, want := range map[Reading]bool{probe.at(5): false, probe.over(5): true} {
		s := runsOf(reading).Summarize("")
		if got := strings.Contains(s.Chart(s.Rows[0]).String(), "at least"); got != want {
			t.Errorf("%+v: got the mark: %v", reading, got)
		}
	}
}

// runsReading returns a series whose hypothesis reads three values: before, during and after its fault.
func runsReading(t *testing.T, tolerance, values string) *Series {
	t.Helper()
	v := strings.Fields(values)
	e, problems := experiment.Parse(fmt.Appendf(nil, `title: t
configuration: {v: "%s"}
steady-state-hypothesis:
  title: h
  probes: [{type: probe, name: p, tolerance: %s, provider: {type: process, path: echo, arguments: ["${v}"]}}]
method: [{type: action, name: break, setting: v, provider: {type: process, path: echo, arguments: ["%s"]}}]
rollbacks: [{type: action, name: mend, setting: v, provider: {type: process, path: echo, arguments: ["%s"]}}]
`, v[0], tolerance, v[1], v[2]))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	journal, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
	if err != nil {
		t.Fatal(err)
	}
	return runsOf(NewRun(verdict.ComputeOutcome(e, journal, nil, verdict.Config{}), measure.Summary{}).Figures...)
}

func TestGateOnARepeatedProbe(t *testing.T) {
	const passes, fails, cannotTell = evidence.Observed, evidence.Failed, evidence.Missing
	between := func(low, high int) string {
		return fmt.Sprintf("{type: range, target: stdout, range: [%d, %d]}", low, high)
	}
	for name, c := range map[string]struct {
		tolerance, before, after, figure string
		want                             evidence.Status
		shown                            float64
	}{
		"a named success rate dips":      {between(50, 100), "100 99 100", "100 60 100", "p", fails, 60},
		"an unnamed one dips":            {between(50, 100), "100 99 100", "100 60 100", "", cannotTell, 60},
		"it stays":                       {between(50, 100), "100 99 100", "100 98 100", "p", passes, 98},
		"its range begins at 0":          {between(0, 100), "100 99 100", "100 60 100", "p", fails, 60},
		"it is always lower":             {between(0, 100), "99 99 99", "60 60 60", "", cannotTell, 60},
		"it has no range":                {"0", "100 99 100", "100 60 100", "", cannotTell, 60},
		"a throughput dips from 0":       {between(0, 9999), "100 99 100", "100 60 100", "", cannotTell, 100},
		"a latency with a floor peaks":   {between(1, 900), "10 20 10", "10 300 10", "p", fails, 300},
		"a cold start hides no peak":     {between(1, 900), "800 20 10", "800 300 10", "p", fails, 300},
		"only the new throughput dips":   {between(0, 9999), "100 100 100", "100 60 100", "", cannotTell, 100},
		"a latency peaks":                {between(0, 900), "10 20 10", "10 300 10", "", fails, 300},
		"a latency improves":             {between(0, 900), "50 300 50", "10 20 10", "p", passes, 20},
		"it improves after a cold start": {between(0, 900), "700 300 50", "700 20 10", "", passes, 20},
	} {
		got := runsReading(t, c.tolerance, c.after).SummarizeAgainst(runsReading(t, c.tolerance, c.before), c.figure, new(5.0))
		if shown := got.Rows[0].Cells[0].Median; got.Evidence.Status() != c.want || shown != c.shown {
			t.Errorf("%s: got %v with the value %g (%s), want %v with %g",
				name, got.Evidence.Status(), shown, got.Sentence, c.want, c.shown)
		}
	}
}

func TestProgramsFiguresComeFirst(t *testing.T) {
	failures := Figure{Name: "own errors during", Unit: Percent, Prominence: ordinary, Resolution: 1, IsAtClient: true}
	median := Figure{Name: "own p50 during", Unit: Milliseconds, Prominence: ordinary, Resolution: 5, IsAtClient: true}
	election := Figure{Name: "writes recovery", Unit: Milliseconds, Prominence: failover}.at(9000)
	for want, s := range map[string]*Series{
		failures.Name: runsOf(election, median.at(900), failures.at(2)),
		median.Name:   runsOf(election, median.at(900), failures.at(0)),
		probe.Name:    runsOf(election, failures.at(50), probe.at(1)),
	} {
		if got := s.Summarize("").Rows[0].Name; got != want {
			t.Errorf("the main figure is %q, want %q", got, want)
		}
	}
	got := noisy(runsOf(probe.at(1), failures.at(10))).SummarizeAgainst(runsOf(probe.at(1), failures.at(10)), "", new(25.0))
	if got.Evidence.Status() != evidence.Missing {
		t.Errorf("with unclear failures, got %q, want no pass", got.Sentence)
	}
}

func TestChangeNeedsTheWholeInterval(t *testing.T) {
	for want, rows := range map[Change][][]float64{
		Worse:      {{150, 150, 150, 150, 150}},
		Better:     {{50, 50, 50, 50, 50}},
		Same:       {{105, 105, 105, 105, 105}, {95, 95, 95, 95, 95}},
		CannotTell: {{95, 95, 150, 150, 150}, {50, 50, 50, 105, 105}, {100, 100, 100, 150, 150}, {50, 50, 100, 100, 100}, {150, 150}},
	} {
		for _, values := range rows {
			var after []Reading
			for _, value := range values {
				after = append(after, probe.at(value))
			}
			if got := differenceOf(probe, "", slices.Repeat([]Reading{probe.at(100)}, 5), after).Change; got != want {
				t.Errorf("from 100 to %v: got %q, want %q", values, got, want)
			}
		}
	}
}

// A lower bound can prove that a recovery is worse, but not that it is better. A failed request has no latency to compare.
func TestTablesOfLowerBounds(t *testing.T) {
	recovery := Figure{Name: "recovery", Unit: Milliseconds, Resolution: 100}
	baseline := runsOf(probe.over(900), latency.at(20), recovery.at(500))
	s := runsOf(probe.over(200), latency.over(5000), recovery.over(800)).SummarizeAgainst(baseline, "probe", nil)
	want := [][]string{{"probe", ">200ms"}, {"latency", "failed"}, {"recovery", ">800ms"}}
	if got := s.Table()[2:]; !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
	var got [][]string
	for _, row := range s.DifferenceTable()[1:] {
		got = append(got, slices.Delete(row, 3, 4))
	}
	want = [][]string{{"probe", ">900ms", ">200ms", "cannot tell"}, {"recovery", "500ms", ">800ms", "worse"}}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSentencesOfComparisons(t *testing.T) {
	gate := new(25.0)
	baseline := runsOf(probe.at(100))
	other := runsOf(probe.at(100))
	other.Title = "other"
	single := &Series{Values: []string{""}, Repeat: 1, Runs: baseline.Runs[:1]}
	for want, got := range map[string]*Summary{
		`Better than the baseline: "probe" changed by -60ms`:  runsOf(probe.at(40), otherProbe.at(1)).SummarizeAgainst(baseline, "", nil),
		`changed by +2s (+2s to +2s), and the limit is +25ms`: runsOf(probe.at(2100)).SummarizeAgainst(baseline, "", gate),
		`changed by 0 (0 to 0), and the limit is ±25/s`:       runsOf(rate.at(100)).SummarizeAgainst(runsOf(rate.at(100)), "", gate),
		`The baseline is another experiment, "other".`:        baseline.SummarizeAgainst(other, "", nil),
		`runs on each side; raise --repeat`:                   single.SummarizeAgainst(baseline, "", gate),
		baseline.Summarize("").Sentence:                       baseline.SummarizeAgainst(nil, "", nil),
	} {
		if !strings.Contains(got.Sentence, want) {
			t.Errorf("got %q, want %q", got.Sentence, want)
		}
	}
}

func TestViewsOfAGate(t *testing.T) {
	baseline := runsOf(probe.at(100), latency.at(1))
	failed := runsOf(probe.at(900), latency.at(1)).SummarizeAgainst(baseline, "", new(25.0))
	if !strings.HasPrefix(failed.Sentence, "Worse than the baseline") || !strings.Contains(failed.Chart(failed.Rows[0]).String(), "baseline") {
		t.Errorf("got %q, want the failure first, and a chart with the baseline", failed.Sentence)
	}
	passed := runsOf(probe.at(105), latency.at(3)).SummarizeAgainst(baseline, "", new(0.0))
	for _, want := range []string{"the limit is +10ms instead of 0%", `+5ms for "latency"`} {
		if passed.Evidence.Status() != evidence.Observed || !strings.Contains(passed.Sentence, want) {
			t.Errorf("got %q, want a pass that states %q", passed.Sentence, want)
		}
	}
}

func TestFirstFailuresAreNoChance(t *testing.T) {
	share := Figure{Name: "edges errors during", Unit: Percent, Prominence: ordinary, Resolution: 2}
	for before, want := range map[float64]evidence.Status{0: evidence.Failed, 1: evidence.Observed} {
		if got := runsOf(share.at(before+1)).SummarizeAgainst(runsOf(share.at(before)), "", new(0.0)); got.Evidence.Status() != want {
			t.Errorf("from %g%%: got %q, want %v", before, got.Sentence, want)
		}
	}
}

func TestChartShowsTheFailedFigure(t *testing.T) {
	worse := runsOf(probe.at(50), latency.at(900)).SummarizeAgainst(runsOf(probe.at(100), latency.at(10)), "", new(25.0))
	missed := runsOf(probe.at(50), latency.at(900))
	outcome := verdict.Outcome{Probes: []verdict.Probe{{Name: "latency < 1ms", Figure: latency.Name, Result: verdict.Deviated}}}
	missed.Runs[0].failedFigure = NewRun(outcome, measure.Summary{}).failedFigure
	missed.Runs[0].Status = evidence.Failed
	for _, s := range []*Summary{worse, missed.Summarize("")} {
		if rows := s.ChartedRows(); len(rows) != 2 || rows[0].Name != latency.Name {
			t.Errorf("%s: the charts show %v", s.Sentence, rows)
		}
	}
}

// Of all shares of errors, only that of the user's program during the faults must be shown to stay within the limit.
func TestNoiseInOtherErrorsPasses(t *testing.T) {
	for _, f := range []Figure{
		{Name: "edges errors during", Unit: Percent, Prominence: ordinary},
		{Name: "own errors after", Unit: Percent, Prominence: detail, IsAtClient: true},
	} {
		got := noisy(runsOf(probe.at(1), f.at(10))).SummarizeAgainst(runsOf(probe.at(1), f.at(10)), "", new(25.0))
		if got.Evidence.Status() != evidence.Observed || strings.Contains(got.Sentence, "To allow for chance") {
			t.Errorf("%s: got %q, want a plain pass", f.Name, got.Sentence)
		}
	}
}

func TestValueWithoutReadingsCannotPass(t *testing.T) {
	s := varied(1, 1)
	for i := 5; i < len(s.Runs); i++ {
		s.Runs[i].Figures = nil
	}
	if got := s.SummarizeAgainst(varied(1, 1), "", new(25.0)); !strings.Contains(got.Sentence, "is missing in the baseline or") {
		t.Errorf("got %q", got.Sentence)
	}
}

// The lowest readings move further, but stay within the limit. The highest readings are too noisy to pass.
func TestUnclearPeakIsNotHiddenByADip(t *testing.T) {
	var before, after []Reading
	for _, highest := range []float64{100, 100, 200, 900, 900} {
		before = append(before, Reading{Figure: throughput, Spread: &measure.Spread{Lowest: 100, Highest: 200}})
		after = append(after, Reading{Figure: throughput, Spread: &measure.Spread{Lowest: 90, Highest: highest}})
	}
	if got := worseDifferenceOf(throughput, "", before, after, new(25.0)); got.Baseline != 200 {
		t.Errorf("got %+v, want the difference of the highest readings", got)
	}
}

func TestDoubtedRunSaysItsDoubt(t *testing.T) {
	var outcome verdict.Outcome
	outcome.Evidence.AddDoubt("failed-requests", "The program complained.")
	if got := NewRun(outcome, measure.Summary{}).Why; !strings.Contains(got, "The program complained.") {
		t.Errorf("got %q", got)
	}
}

func TestChartFileKeepsTheNamedFigure(t *testing.T) {
	for named, want := range map[string]string{"": latency.Name, probe.Name: probe.Name} {
		dir := t.TempDir()
		worse := runsOf(probe.at(50), latency.at(900)).SummarizeAgainst(runsOf(probe.at(100), latency.at(10)), named, new(25.0))
		if err := worse.Write(dir); err != nil {
			t.Fatal(err)
		}
		if chart, err := os.ReadFile(filepath.Join(dir, chartFile)); !strings.Contains(string(chart), want) {
			t.Errorf("with the figure %q, the chart does not show %q: %v", named, want, err)
		}
	}
}
