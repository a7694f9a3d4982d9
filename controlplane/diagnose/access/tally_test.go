package access

import "testing"

// A verdict promises nothing while an edge may serve an older version, or if a part of the check was left out.
func TestIncompleteTallies(t *testing.T) {
	attemptWith := func(verdict Verdict) *Attempt {
		path := &Path{Verdict: verdict, Enters: true}
		return &Attempt{Trace: &Trace{Verdict: verdict, Path: path, Paths: []*Path{path}}}
	}
	for _, c := range []struct {
		name         string
		tally        tally
		dryRun, want Verdict
	}{
		{"complete", tally{}, Blocked, Blocked},
		{"blocked with a silent edge", tally{unasked: []string{"edge2"}}, Blocked, Unknown},
		{"allowed with a silent edge", tally{unasked: []string{"edge2"}}, Allowed, Unknown},
		{"blocked so far", tally{omission: "no time"}, Blocked, Unchecked},
		{"allowed so far", tally{omission: "no time"}, Allowed, PartlyChecked},
	} {
		c.tally.add(attemptWith(c.dryRun), opening{})
		merged := &tally{}
		merged.merge(&c.tally)
		if got := merged.summary().verdict; got != c.want {
			t.Errorf("%s: got the verdict %q, want %q", c.name, got, c.want)
		}
	}
}
