package sim

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

func TestProbesWithPeriods(t *testing.T) {
	const slowDisks = "{type: action, name: slow, pauses: {before: 5, after: 3}, " +
		"provider: {type: postern, fault: disk nodes slow 200ms, for: 3s}}"
	const lostEdge = "{type: action, name: kill, pauses: {before: 2, after: 3}, " +
		"provider: {type: postern, fault: process edges kill, for: 3s}}"
	const lostLeader = "{type: action, name: kill, provider: {type: postern, cluster: kill leader}}"
	const lostMajority = "{type: action, name: kill, provider: {type: postern, cluster: kill followers}}"
	for i, test := range []struct {
		fault, probe, limit string
		exitCode            int
		says                string
	}{
		{slowDisks, "latency: writes p50", "150", 0, `missed its tolerance during the step "slow"`},
		{slowDisks, "latency: writes p50, period: during", "150", 1, `during the step "slow", but the tolerance`},
		{slowDisks, "latency: writes p50, period: after slow", "150", 0, "held"},
		{lostEdge, "staleness: edges max, period: before", "1500", 0, "held"},
		{lostEdge, "staleness: edges max, period: during", "1500", 1, "but the tolerance"},
		{lostLeader, "recovery: writes", "2000", 0, "held"},
		{lostMajority, "recovery: writes", "2000", 1, "the writes had not recovered"},
	} {
		probe := "{type: probe, name: p, tolerance: [0, " + test.limit + "], provider: {type: postern, " + test.probe + "}}"
		texts := []string{
			"steady-state-hypothesis: {title: h, probes: [" + probe + "]}\nmethod: [" + test.fault + "]",
			"method: [" + test.fault + ", " + probe + "]",
		}
		if testing.Short() && i > 0 {
			break
		}
		for _, text := range texts {
			e, problems := experiment.Parse([]byte("title: t\n" + text))
			if len(problems) > 0 {
				t.Fatal(problems)
			}
			r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
			if err != nil {
				t.Fatal(err)
			}
			if o := r.Outcome; o.ExitCode != test.exitCode || !strings.Contains(o.Sentence, test.says) {
				t.Errorf("%s\ngot exit code %d: %s", text, o.ExitCode, o.Sentence)
			}
		}
	}
}
