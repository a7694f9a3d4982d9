package console

import "testing"

// A cell promises nothing while an edge may serve an older version, or if a part of the check was left out.
func TestIncompleteCells(t *testing.T) {
	attempt := func(verdict mapVerdict) *accessAttempt {
		path := &mapPath{Verdict: verdict, enters: true}
		return &accessAttempt{trace: &mapTrace{Verdict: verdict, Path: path, paths: []*mapPath{path}}, client: &accessClient{}}
	}
	for _, c := range []struct {
		name   string
		tally  accessTally
		dryRun mapVerdict
		want   mapVerdict
	}{
		{"complete", accessTally{}, verdictBlocked, verdictBlocked},
		{"blocked with a silent edge", accessTally{unasked: []string{"edge2"}}, verdictBlocked, verdictUnknown},
		{"allowed with a silent edge", accessTally{unasked: []string{"edge2"}}, verdictAllowed, verdictUnknown},
		{"blocked so far", accessTally{omission: "no time"}, verdictBlocked, verdictUnchecked},
		{"allowed so far", accessTally{omission: "no time"}, verdictAllowed, verdictPartlyChecked},
	} {
		c.tally.add(attempt(c.dryRun), opening{})
		if got := c.tally.result().Verdict; got != c.want {
			t.Errorf("%s: the cell says %q, want %q", c.name, got.Label, c.want.Label)
		}
	}
}
