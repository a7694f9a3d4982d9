package policybench

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/estimate"
)

func TestConclusion(t *testing.T) {
	scaling := []Run{{Processors: 1, CPU: 100, PerSecond: 8e6}, {Processors: 4, CPU: 110, PerSecond: 30e6}}
	files := []*Summary{{Policy: "old.json"}, {Policy: "new.json"}}
	workloads := []*Summary{
		{Workload: "W2", Description: "large", Runs: scaling},
		{Workload: "W1", Description: "small", Runs: []Run{{CPU: 40}}},
	}
	changed := func(workload string, percent float64) Comparison {
		return Comparison{
			Workload: workload,
			Old:      &estimate.Interval{Center: 100},
			New:      estimate.Interval{Center: 100 + percent},
			Change:   &estimate.Interval{Low: percent - 5, Center: percent, High: percent + 5},
		}
	}
	scattered := changed("", 35)
	scattered.New.Center = 171
	rounded := changed("W1", 0.03)
	rounded.Change.Low = 0.02
	for _, test := range []struct {
		summaries []*Summary
		report    Report
		want      string
	}{
		{workloads[:1], Report{},
			"A decision takes 100 ns of CPU time. The throughput on 4 processors is 30.0 million decisions/s, 3.75 times that on 1."},
		{workloads, Report{}, "A decision takes from 40.0 ns of CPU time for W1 (small) to 100 ns for W2 (large)."},
		{files, Report{Comparisons: []Comparison{changed("", 250)}},
			"new.json takes 3.50 times as long as old.json: 350 and 100 ns per decision."},
		{files, Report{Comparisons: []Comparison{changed("", 2)}},
			"new.json takes as long as old.json, within the noise: 102 and 100 ns per decision."},
		{workloads, Report{Comparisons: []Comparison{changed("W2", 2), changed("W1", 20)}},
			"These benchmarks are slower than the baseline: W1 (+20.0%)."},
		{workloads, Report{Comparisons: []Comparison{rounded, {Workload: "W2"}}}, "No benchmark is measurably slower than the baseline."},
		{files, Report{Comparisons: []Comparison{scattered}},
			"new.json takes 1.35 times as long as old.json: their medians are 171 and 100 ns per decision, but " + HowChangeIsTaken + "."},
		{files, Report{Verdict: "within", Comparisons: []Comparison{changed("W1", -17), changed("W2", -20)},
			maxTime: new(2 * time.Microsecond)},
			"Passed. The slowest is W1 with 83.0 ns; the limit is 2 µs."},
		{files, Report{Verdict: "within", Comparisons: []Comparison{{}, changed("", 2), changed("", -9)}, maxSlowdown: new(50.0)},
			"Passed. The highest change is +2.0% for new.json; the limit is 50%."},
	} {
		test.report.Evidence.Require("Every run was measured").Observe("")
		if got := test.report.Conclusion(test.summaries); got != test.want {
			t.Errorf("got  %s\nwant %s", got, test.want)
		}
	}
}
