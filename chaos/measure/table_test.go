package measure

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
)

func TestCells(t *testing.T) {
	const second = staleness.Duration(time.Second)
	for want, got := range map[string]string{
		"1234":             FormatNumber(1234.4),
		"0.25ms":           (&Latency{Time: second / 4000}).String(),
		"over 1s at edge1": (&Staleness{Time: second, Place: "edge1", IsLowerBound: true}).String(),
		"under 1s":         (&Staleness{Resolution: second}).String(),
		"unaffected":       Recovery{State: Unaffected, IsBackground: true}.String(),
		"f, from 1s to 2s, together with later faults": Effect{Fault: "f", From: second, To: new(2 * second), HasLaterFaults: true}.Title(),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A share of errors needs enough requests, unless a program has reported them all. No other figure is made up either.
func TestErrorsInTheTable(t *testing.T) {
	unseen := record(failing(5000, 6000))
	unseen.Add(history.Line{Kind: history.Fault, Call: 5e6, Value: "process edge2 kill", Members: []string{"edge2"}})
	for want, s := range map[string]*Set{
		"0%|20%|0%|1.06s":                                          record(failing(5000, 6000)),
		"0%|0 of 2||too few requests":                              record(silent(5200, 20_000)),
		"0%|0%||too few requests":                                  recordAt(history.AtClient, false, silent(5200, 20_000)),
		"0%|||unknown: the edges cannot see all errors and delays": unseen,
	} {
		const errors, recovery = 4, 9
		rows := s.Summary([]Step{step(5, 10)}).Effects[0].rows()
		if got := strings.Join([]string{rows[0][errors], rows[1][errors], rows[2][errors], rows[1][recovery]}, "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
