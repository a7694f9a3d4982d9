package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
)

// withStats is a cluster whose clients have the given statistics.
type withStats struct {
	healthy
	stats calls.Stats
}

func (c withStats) CallStats(string, calls.Window) calls.Stats { return c.stats }

func TestDoubtsThatNoProbeRemoves(t *testing.T) {
	const (
		program = "tolerance: 0, provider: {type: process, path: go, arguments: [version]}"
		own     = "tolerance: [0, 20], provider: {type: postern, errors: own}"
	)
	// The fault lasts from second 1 to second 5.
	outage := []usertraffic.Gap{{Period: between(1, 5), Why: "the endpoint was down"}}
	front := calls.Stats{Calls: 12, Failed: 12}
	for name, test := range map[string]struct {
		probe  string
		gaps   []usertraffic.Gap
		stalls map[string]time.Time
		pause  usertraffic.Period
		slow   []usertraffic.SlowRequest
		stats  calls.Stats
		want   string
	}{
		"an avoided outage":     {probe: program, gaps: outage},
		"a silenced connection": {probe: program, gaps: outage, stalls: map[string]time.Time{"shop": second(2)}, want: "unseen-requests"},
		"an earlier failure":    {probe: program, gaps: outage, stalls: map[string]time.Time{"shop": second(0.5)}},
		"a silent client":       {probe: program, gaps: outage, pause: between(1, 4.7), want: "unseen-requests"},
		"a short gap": {
			probe: program, gaps: []usertraffic.Gap{{Period: between(1, 3)}}, pause: between(1, 3), want: "unseen-requests",
		},
		"an unfinished request": {
			probe: program, slow: []usertraffic.SlowRequest{{Period: between(1.2, 5.5), Unfinished: true}}, want: "unfinished-requests",
		},
		"a released request": {probe: program, slow: []usertraffic.SlowRequest{{Period: between(1.2, 5.2)}}, want: "unfinished-requests"},
		"a slow backend": {
			probe: program, slow: []usertraffic.SlowRequest{{Period: between(1.2, 3.2)}, {Period: between(3.3, 5.3), Unfinished: true}},
		},
		"diluted errors": {
			probe: own, want: "backend-calls",
			stats: calls.Stats{Calls: 72, Failed: 12, Readings: &calls.Readings{Certain: front, Worst: front}},
		},
		"errors that a backend may have survived": {
			probe: own, want: "backend-calls",
			stats: calls.Stats{Calls: 24, Failed: 12, Readings: &calls.Readings{Certain: calls.Stats{Calls: 12}, Worst: front}},
		},
	} {
		e, problems := experiment.Parse([]byte("title: t\nmethod: [{type: action, name: break, pauses: {before: 1, after: 4}, " +
			"provider: {type: postern, fault: 'endpoint vpce-1 down'}}, {type: probe, name: check, " + test.probe + "}]"))
		if len(problems) > 0 {
			t.Fatalf("%s: parsing found %v", name, problems)
		}
		clock := &fastClock{}
		j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: healthy{clock: clock}, Observer: withStats{stats: test.stats}, Sched: clock})
		if err != nil {
			t.Fatal(err)
		}
		var collector usertraffic.Collector
		for offset := time.Duration(0); offset <= 5*time.Second; offset += 200 * time.Millisecond {
			if !test.pause.Contains(epoch.Add(offset)) {
				began := offset.Microseconds()
				collector.Add(history.Line{Kind: history.UserRequest, Outcome: history.OK, Call: began, Return: began + 1000})
			}
		}
		cfg := Config{Traffic: collector.Coverage(epoch)}
		cfg.Traffic.Gaps = test.gaps
		cfg.Traffic.Stalls = test.stalls
		cfg.Traffic.Slow = test.slow
		got := ComputeOutcome(e, j, nil, cfg)
		if doubts := strings.Join(got.Evidence.OpenDoubts(), ","); doubts != test.want || (got.ExitCode == 0) != (test.want == "") {
			t.Errorf("%s: got exit code %d (%s) and the doubts %q, want %q", name, got.ExitCode, got.Sentence, doubts, test.want)
		}
		cfg.Accept = []string{test.want}
		if got = ComputeOutcome(e, j, nil, cfg); got.ExitCode != 0 {
			t.Errorf("%s: with the doubt accepted, got exit code %d (%s)", name, got.ExitCode, got.Sentence)
		}
	}
}
