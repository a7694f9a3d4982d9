package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
)

func TestTroubleBeforeTheFirstFault(t *testing.T) {
	const second = 1_000_000
	writes := func(at int64, failures int) (lines []history.Line) {
		for i := range 20 {
			line := history.Line{Kind: history.Write, Target: history.Nodes, ViaService: true,
				Call: at, Return: at + 1, Outcome: history.OK}
			if i < failures {
				line.Outcome = history.Unknown
			}
			lines = append(lines, line)
		}
		return lines
	}
	silentEdge := func(at int64) []history.Line {
		return []history.Line{
			{Kind: history.Leader, Call: at, Return: at},
			{Kind: history.Invoke, Target: "edge1", Call: at + 1, Return: at + 2, Outcome: history.Failed},
		}
	}
	forgery := history.Line{Kind: history.Forge, Target: "edge1", Call: second, Return: second, Outcome: history.OK}
	// The fault begins after 10 seconds.
	for name, c := range map[string]struct {
		lines []history.Line
		code  int
		says  string
	}{
		"one early error":        {writes(second, 1), 0, "succeeded"},
		"early errors":           {writes(second, 9), 2, "9 of 20 writes failed before any fault"},
		"errors under the fault": {writes(20*second, 9), 0, "succeeded"},
		"an early timeout":       {silentEdge(second), 2, "no response before any fault"},
		"a later timeout":        {silentEdge(20 * second), 1, "Guarantee 7"},
		"a real violation":       {append(writes(second, 9), forgery), 1, "Guarantee 13"},
	} {
		t.Run(name, func(t *testing.T) {
			e, _ := experiment.Parse([]byte(`{title: t, method: [{type: action, name: fault, provider: {type: process, path: "true"}},
				{type: probe, name: look, tolerance: 0, provider: {type: process, path: "true"}}]}`))
			journal, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
			if err != nil {
				t.Fatal(err)
			}
			observer := NewObserver(nil)
			observer.Measures.Epoch = time.Time(journal.Run[0].Start).Add(-10 * time.Second)
			for _, line := range c.lines {
				observer.Add(line)
			}
			got := observer.Judge(e, journal, verdict.Config{}).Outcome
			if got.ExitCode != c.code || !strings.Contains(got.Sentence, c.says) {
				t.Errorf("got exit code %d and %q, want %d and %q", got.ExitCode, got.Sentence, c.code, c.says)
			}
		})
	}
}
