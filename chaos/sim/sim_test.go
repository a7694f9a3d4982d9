package sim

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
)

type kept struct{ bytes.Buffer }

func (*kept) Close() error { return nil }

func random(t testing.TB, seed uint64, lasts time.Duration) *experiment.Experiment {
	t.Helper()
	e, mistakes := experiment.Parse(chaos.Random{Lasts: lasts, FixedMembers: true}.Experiment(seed))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	return e
}

func complain(t testing.TB, r *Result) {
	t.Helper()
	for _, v := range r.Verdicts {
		if v.Result == check.Violated {
			t.Errorf("guarantee %d: %s", v.Guarantee, v.Why)
			for _, l := range v.Evidence {
				t.Log(l)
			}
		}
	}
}

func TestSeedRepeatsHistory(t *testing.T) {
	const seed = 4 // kills a leader while it handles a call
	var first []byte
	for range 2 {
		var out kept
		var logs bytes.Buffer
		r, err := Run(t.Context(), Config{Experiment: random(t, seed, 10*time.Second), Seed: seed, History: &out, Log: func(string) io.Writer { return io.MultiWriter(t.Output(), &logs) }})
		if err != nil {
			t.Fatal(err)
		}
		complain(t, r)
		if strings.Contains(logs.String(), "panicked") {
			t.Error("the log has the end of a killed task")
		}
		if first != nil && !bytes.Equal(first, out.Bytes()) {
			t.Fatal("another history")
		}
		first = out.Bytes()
	}
	t.Log(len(first))
}

// A step that a simulation does not support is rejected by name.
func TestRefused(t *testing.T) {
	for name, provider := range map[string]string{
		"a program":     "{type: process, path: ls}",
		"a call":        "{type: http, url: 'http://127.0.0.1:1/'}",
		"of a machine":  "{type: postern, fault: process leader memory 1GB, for: 1s}",
		"a new node":    "{type: postern, cluster: add node}",
		"one node less": "{type: postern, cluster: remove follower}",
		"damaged files": "{type: postern, fault: disk leader flip 10%, for: 1s}",
	} {
		e, mistakes := experiment.Parse([]byte("title: t\nmethod:\n- {type: action, name: " + name + ", provider: " + provider + "}\n"))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		if _, err := Run(t.Context(), Config{Experiment: e}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("Run with %s = %v, want an error that names it", name, err)
		}
	}
}

// A transfer must make its target the leader. An attempt may fail, and then leaves the leader in place.
func TestTransfers(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many simulations")
	}
	const cut = "{type: action, name: cut, pauses: {after: 1}, provider: {type: postern, fault: links n2 nodes cut}}, "
	for _, c := range []struct {
		before, operation, leader string
		code                      int
	}{
		{"", "transfer n2", "n2", 0},
		{"", "transfer n1", "n1", 0},
		{"", "try-transfer n3", "n3", 0},
		{cut, "try-transfer n2", "n1", 0},
		{cut, "transfer n2", "n1", 2},
	} {
		e, mistakes := experiment.Parse([]byte("title: t\nmethod: [" +
			"{type: action, name: prepare, provider: {type: postern, cluster: transfer n1}}, " + c.before +
			"{type: action, name: it, pauses: {after: 1}, provider: {type: postern, cluster: " + c.operation + "}}]"))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		last := r.Leadership.Terms[len(r.Leadership.Terms)-1]
		if r.Outcome.ExitCode != c.code || last.Leader != c.leader || last.Number < 2 || r.Verdicts[15].Result != check.Held {
			t.Errorf("%+v: the last term is %+v, guarantee 16 is %s; %s", c, last, r.Verdicts[15].Result, r.Outcome.Sentence)
		}
	}
}

// An hour without faults and load takes no time, and changes nothing.
func TestQuietTimeIsSkipped(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(`
title: t
method:
- {type: action, name: one, pauses: {after: 3600}, provider: {type: postern, fault: process leader kill, for: 5s}}
- {type: action, name: two, pauses: {after: 5}, provider: {type: postern, fault: process leader kill, for: 5s}}
`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	complain(t, r)
	if r.Lasted < time.Hour || r.Lasted-r.Skipped > 3*time.Minute {
		t.Errorf("%v of %v were skipped", r.Skipped, r.Lasted)
	}
}

// A step that a simulation cannot perform, or that got no response, does not count as a success.
func TestDeadNodes(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(`
title: t
steady-state-hypothesis: {title: nodes answer, probes: [{type: probe, name: p99, tolerance: [0, 250], provider: {type: postern, latency: nodes p99}}]}
method:
- {type: action, name: kill, provider: {type: postern, cluster: kill n1}}
- {type: action, name: kill it again, provider: {type: postern, cluster: kill n1}}
- {type: action, name: pause it, provider: {type: postern, fault: process n1 pause, for: 2s}}
- {type: action, name: kill the others, pauses: {after: 60}, provider: {type: postern, cluster: kill nodes}}
`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{`The system deviated from the hypothesis "nodes answer": after the method`, `"kill it again" could not be performed: n1 does not run`, `"pause it" could not be performed: process n1 pause: n1 does not run`}
	for i, finding := range r.Outcome.Findings[:3] {
		if !strings.Contains(finding.String(), want[i]) {
			t.Errorf("%s, want %s", finding, want[i])
		}
	}
	if r.Outcome.ExitCode != 1 {
		t.Errorf("exit code %d", r.Outcome.ExitCode)
	}
}

// A verdict neither blames the cluster for the intended effect of a fault, nor credits the cluster with
// surviving a fault that had no time to take effect.
func TestVerdictsOfFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many simulations")
	}
	for _, c := range []struct {
		step      string
		code      int
		guarantee int
		want      check.Result
		warning   string
	}{
		{"pauses: {after: 45}, provider: {type: postern, fault: dns ns1 lag 5s, for: 5s}", 0, 11, check.Held, ""},
		{"pauses: {after: 45}, provider: {type: postern, fault: dns all lag 48h, for: 5s}", 2, 11, check.NotExercised, "did not wait for DNS servers"},
		{"pauses: {after: 20}, provider: {type: postern, fault: clock dns1 jump +1h, for: 10s}", 0, 9, check.NotExercised, ""},
		{"pauses: {before: 5, after: 20}, provider: {type: postern, fault: clock dns1 jump -1h, for: 10s}", 0, 9, check.NotExercised, ""},
		{"pauses: {after: 10}, provider: {type: postern, fault: clock leader rate 5, for: 10s}", 0, 11, check.Held, ""},
		{"pauses: {after: 10}, provider: {type: postern, fault: clock leader rate 1.5, for: 10s}", 0, 11, check.Held, ""},
		{"provider: {type: postern, fault: links leader followers cut, for: 20s}", 2, 2, check.NotExercised, ""},
		{"provider: {type: postern, cluster: pause leader}", 2, 2, check.NotExercised, ""},
		{"pauses: {after: 5}, provider: {type: postern, fault: links leader followers cut, for: 20s}", 0, 2, check.Held, "after 5.0 s instead of 20s"},
	} {
		e, mistakes := experiment.Parse([]byte("title: t\nmethod: [{type: action, name: it, " + c.step + "}]"))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		warnings := strings.Join(r.Outcome.Warnings, " ")
		if r.Outcome.ExitCode != c.code || r.Verdicts[c.guarantee-1].Result != c.want || !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%s: guarantee %d %s; %s %s", c.step, c.guarantee, r.Verdicts[c.guarantee-1].Result, r.Outcome.Sentence, warnings)
		}
	}
}

// A hypothesis must not hold merely because calls have not failed yet, or because a fault had no time to
// take effect.
func TestHypothesisOfErrors(t *testing.T) {
	for step, want := range map[string]string{
		"pauses: {after: 4}, provider: {type: postern, cluster: pause edges}": "Deviated",
		"provider: {type: postern, cluster: pause n1}":                        "Not tested",
		"pauses: {after: 4}, provider: {type: postern, cluster: pause dns1}":  "Deviated",
		"pauses: {after: 4}, provider: {type: postern, cluster: pause n1}":    "Held",
	} {
		e, mistakes := experiment.Parse([]byte(`
title: t
runtime: {hypothesis: {strategy: after-method-only}}
steady-state-hypothesis: {title: edges answer, probes: [{type: probe, name: errors, tolerance: [0, 1], provider: {type: postern, errors: edges}}]}
method: [{type: action, name: it, ` + step + "}]"))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome.Headline != want || want == "Deviated" && !strings.Contains(r.Outcome.Sentence, "after the method") {
			t.Errorf("%s: outcome = %s. %s; want %s (a deviation only after the method)",
				step, r.Outcome.Headline, r.Outcome.Sentence, want)
		}
	}
}
