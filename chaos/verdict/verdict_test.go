package verdict

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/fault"
)

// Each run has one outcome, which the headline, the sentence and the exit code all report.
func TestOf(t *testing.T) {
	const step = "method: [{type: action, name: knock, provider: {type: process, path: 'true'}}]\n"
	const resume = "method: [{type: action, name: resume, provider: {type: postern, cluster: resume leader}}]\n"
	door := func(path string) string {
		return "steady-state-hypothesis: {title: There is a door, probes: [{type: probe, name: door, tolerance: 0, provider: {type: process, path: " + path + "}}]}\n"
	}
	for name, c := range map[string]struct {
		text     string
		verdicts []check.Verdict
		headline string
		says     string
		code     int
	}{
		"held":       {text: door("'true'") + step, headline: "Held", says: `"There is a door" held.`},
		"never held": {text: door("'false'") + step, headline: "Never held", says: `The hypothesis did not hold ("There is a door"): before the first step, door: exit code 1 instead of 0.`, code: 2},
		"deviated": {
			text:     "steady-state-hypothesis: {title: x, probes: [{type: probe, name: file, tolerance: 1, provider: {type: process, path: test, arguments: [-e, FILE]}}]}\nmethod: [{type: action, name: a, provider: {type: process, path: touch, arguments: [FILE]}}]",
			headline: "Deviated", says: `The system deviated from the hypothesis "x": after the method, file: exit code 0 instead of 1.`, code: 1,
		},
		"step outside its tolerance": {
			text:     "method: [{type: probe, name: look, tolerance: 3, provider: {type: process, path: sh, arguments: [-c, 'echo no >&2; exit 4']}}]",
			headline: "Deviated", says: `The step "look" deviated: exit code 4 (no) instead of 3.`, code: 1,
		},
		"errors of calls": {
			text:     "method: [{type: probe, name: calls, tolerance: [0, 1], provider: {type: postern, errors: edges}}]",
			headline: "Deviated", says: `The step "calls" deviated: 50 % of the 2 requests to edges failed, but the tolerance is 0 to 1 %.`, code: 1,
		},
		"no calls": {
			text:     "method: [{type: probe, name: calls, tolerance: [0, 1], provider: {type: postern, errors: edge9}}]",
			headline: "Not done", says: `The step "calls" could not be performed: there was no call to edge9; check that name, and that --rate is not 0.`, code: 2,
		},
		"hypothesis without calls": {
			text:     "steady-state-hypothesis: {title: x, probes: [{type: probe, name: fast, tolerance: [0, 250], provider: {type: postern, latency: edge9 p99}}]}\n" + step,
			headline: "Not checked", says: `confirm the hypothesis "x": before the first step, fast: there was no call to edge9; check that name, and that --rate is not 0.`, code: 2,
		},
		"step that exits with 7": {
			text:     "method: [{type: action, name: add, provider: {type: process, path: sh, arguments: [-c, 'echo no proxy >&2; exit 7']}}]",
			headline: "Not done", says: `The step "add" could not be performed: it returned exit code 7: no proxy.`, code: 2,
		},
		"probe without its program": {text: "method: [{type: probe, name: look, provider: {type: process, path: no-such-program}}]", headline: "Not done", says: `"look" could not be performed`, code: 2},
		"probe without an answer": {
			text:     door("'true'") + "method: [{type: action, name: a, provider: {type: process, path: 'true'}}, {type: probe, name: shop, provider: {type: process, path: sleep, timeout: 0.1, arguments: [60]}}]",
			headline: "Not done", says: `"There is a door" held. The step "shop" could not be performed: sleep did not end within 100ms.`, code: 2,
		},
		"probe that a signal ends": {text: "method: [{type: probe, name: p, provider: {type: process, path: sh, arguments: [-c, 'kill -9 $$$']}}]", headline: "Not done", says: `The step "p" could not be performed: a signal killed its program.`, code: 2},
		"guarantee in the method":  {text: "method: [{type: probe, name: g, provider: {type: postern, guarantee: 3}}]", headline: "Deviated", says: `The step "g" deviated: guarantee 3 is violated.`, code: 1},
		"guarantee in the method that nothing broke": {
			text: "method: [{type: probe, name: g, provider: {type: postern, guarantee: 2}}]", verdicts: []check.Verdict{{Guarantee: 2, Result: check.NotExercised}},
			headline: "Not checked", says: `The step "g" tested nothing: guarantee 2 was not exercised`, code: 2,
		},
		"fault in the rollbacks": {text: door("'true'") + "method: []\nrollbacks: [{type: action, name: a, provider: {type: process, path: 'true'}}]", headline: "Held", says: `"There is a door" held.`},
		"dry fault":              {text: door("'true'") + "method: [{type: action, name: kill, dry: true, provider: {type: postern, cluster: kill n1}}]", headline: "Not tested", says: `confirm the hypothesis "There is a door": nothing was broken.`, code: 2},
		"look around":            {text: door("'true'") + "method: [{type: probe, name: look, provider: {type: process, path: 'false'}}]", headline: "Nothing was tested", says: "nothing was broken."},
		"program that reports a failure at its end": {
			text:     "method: [{type: action, name: wait, provider: {type: process, path: sh, arguments: [-c, 'while [ ! -e FILE ]; do sleep 0.01; done']}}]\nextensions: [{name: postern, programs: [{name: shop, path: sh, arguments: [-c, 'trap \"exit 5\" TERM; touch FILE; while :; do sleep 0.01; done']}]}]",
			headline: "Failed", says: `The program "shop" failed: it was asked to end, and reported a failure: exit status 5.`, code: 1,
		},
		"program that dies": {
			text:     "method: [{type: probe, name: wait, provider: {type: process, path: sleep, arguments: [0.2]}}]\nextensions: [{name: postern, programs: [{name: shop, path: sh, arguments: [-c, exit 3]}]}]",
			headline: "Failed", says: `The program "shop" failed: it exited by itself: exit status 3.`, code: 1,
		},
		"safeguard": {
			text: "controls: [{name: s, provider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: [{type: probe, name: enough, tolerance: 0, provider: {type: process, path: 'false'}}]}}}]\n" + step,
			says: `The safeguard "enough" did not hold: exit code 1 instead of 0, so the experiment was stopped.`, headline: "Not done", code: 2,
		}, "safeguard that hangs": {
			text: "controls: [{name: s, provider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: [{type: probe, name: enough, frequency: 0.1, tolerance: 0, provider: {type: process, path: sleep, timeout: 0.2, arguments: [60]}}]}}}]\n" + step,
			says: `The safeguard "enough" did not hold: sleep did not end within 200ms, so the experiment was stopped.`, headline: "Not done", code: 2,
		},

		"violated": {
			text: door("'true'") + step, verdicts: []check.Verdict{{Guarantee: 2, Title: "reads are fresh", Result: check.Violated, Why: "an old value"}, {Guarantee: 3, Result: check.Held}},
			headline: "Violated", says: `"There is a door" held. Guarantee 2, reads are fresh, was violated: an old value. 1 guarantee held.`, code: 1,
		},
		"nothing to break": {
			text:     "steady-state-hypothesis: {title: fresh, probes: [{type: probe, name: g, provider: {type: postern, guarantee: 2}}]}\n" + step,
			verdicts: []check.Verdict{{Guarantee: 2, Result: check.NotExercised}},
			headline: "Not checked", says: `confirm the hypothesis "fresh": guarantee 2 was not exercised`, code: 2,
		},
		"an action without a check": {text: step, headline: "Not tested", says: "nothing checked the effect", code: 2},
		"an action and a later check": {
			text: strings.Replace(step, "]\n",
				", {type: probe, name: look, tolerance: 0, provider: {type: process, path: 'true'}}]", 1),
			headline: "Held", says: `"look" succeeded`,
		},
		"an action that breaks nothing": {text: resume, headline: "Not tested", says: "only start or resume", code: 2},
		"a hypothesis and an action that breaks nothing": {
			text: door("'true'") + resume, headline: "Not tested", says: "nothing was broken", code: 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, mistakes := experiment.Parse([]byte("title: t\n" + strings.ReplaceAll(c.text, "FILE", t.TempDir()+"/file")))
			if len(mistakes) > 0 {
				t.Fatalf("parsing found the errors %v, want none", mistakes)
			}
			j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: quiet{}, Observer: quiet{}})
			if err != nil {
				t.Fatal(err)
			}
			o := ComputeOutcome(e, j, c.verdicts, Config{})
			if o.Headline != c.headline || !strings.Contains(o.Sentence, c.says) || o.ExitCode != c.code {
				t.Errorf("exit code %d, %s: %s", o.ExitCode, o.Headline, o.Sentence)
			}
		})
	}
}

// An interrupted run proves nothing, whatever was in progress.
func TestInterrupted(t *testing.T) {
	const (
		wait  = "provider: {type: process, path: sleep, arguments: [60]}"
		knock = "method: [{type: action, name: knock, provider: {type: process, path: 'true'}}]\n"
	)
	beforeTheWaitEnds := regexp.MustCompile(`was interrupted after [1-5]?\d s`)
	for name, text := range map[string]string{
		"an action":                  "method: [{type: action, name: wait, " + wait + "}]",
		"a step with a tolerance":    "method: [{type: probe, name: wait, tolerance: 0, " + wait + "}]",
		"the probe of a tolerance":   "method: [{type: probe, name: look, tolerance: {type: probe, name: wait, " + wait + "}, provider: {type: process, path: 'true'}}]",
		"the pause before a measure": "method: [{type: probe, name: last, provider: {type: postern, errors: edges}}, {type: probe, name: look, pauses: {before: 60}, tolerance: 0, provider: {type: postern, errors: edges}}]",
		"the check after rollbacks": "steady-state-hypothesis: {title: x, probes: [{type: probe, name: wait, tolerance: 0, provider: {type: process, path: sh, arguments: [-c, 'test ! -e FILE || sleep 60']}}]}\n" +
			knock + "rollbacks: [{type: action, name: undo, provider: {type: process, path: touch, arguments: [FILE]}}]",
	} {
		t.Run(name, func(t *testing.T) {
			e, mistakes := experiment.Parse([]byte("title: t\n" + strings.ReplaceAll(text, "FILE", t.TempDir()+"/file")))
			if len(mistakes) > 0 {
				t.Fatalf("parsing found the errors %v, want none", mistakes)
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			j, err := runner.Execute(ctx, runner.Config{Experiment: e, Cluster: quiet{}, Observer: quiet{}, Watch: func(phase runner.Phase, r *runner.Run, ended bool) {
				if !ended && (phase == runner.PhaseMethod && r.Name() != "knock" || phase == runner.PhaseRecovered) {
					time.AfterFunc(50*time.Millisecond, stop)
				}
			}})
			if err != nil {
				t.Fatal(err)
			}
			if o := ComputeOutcome(e, j, nil, Config{}); o.ExitCode != 2 || j.Deviated ||
				!beforeTheWaitEnds.MatchString(o.Sentence) {
				t.Errorf("exit code %d, %s: %s", o.ExitCode, o.Headline, o.Sentence)
			}
		})
	}
}

// A safeguard that stops a good measurement does not make it a bad one.
func TestSafeguardStopsMeasurement(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(strings.ReplaceAll(`title: t
controls: [{name: s, provider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: [{type: probe, name: day, frequency: 0.05, tolerance: 1, provider: {type: process, path: test, arguments: [-e, FILE]}}]}}}]
method:
- {type: action, name: night falls, provider: {type: process, path: touch, arguments: [FILE]}}
- {type: probe, name: orders flow, tolerance: 0, provider: {type: process, path: sleep, arguments: [60]}}`, "FILE", t.TempDir()+"/file")))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	j, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
	if err != nil {
		t.Fatal(err)
	}
	if o := ComputeOutcome(e, j, nil, Config{}); o.ExitCode != 2 || !strings.Contains(o.Sentence, `The safeguard "day" did not hold`) {
		t.Errorf("exit code %d, %s: %s", o.ExitCode, o.Headline, o.Sentence)
	}
}

// A stopped run reports who stopped it, and rolls back. Until the run ends, the hypothesis has its status
// so far.
func TestStopped(t *testing.T) {
	e, mistakes := experiment.Parse([]byte(`title: t
steady-state-hypothesis: {title: x, probes: [{type: probe, name: p, tolerance: 0, provider: {type: process, path: 'true'}}]}
method: [{type: action, name: wait, provider: {type: process, path: sleep, arguments: [60]}}]
rollbacks: [{type: action, name: undo, provider: {type: process, path: 'true'}}]`))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	ctx, stop := context.WithCancelCause(t.Context())
	j, err := runner.Execute(ctx, runner.Config{Experiment: e, Changed: func(j runner.Journal) {
		o := ComputeOutcome(e, &j, nil, Config{Running: true})
		if j.Status == runner.Completed && (o.ExitCode != 0 || o.Headline != "Running" || !strings.HasPrefix(o.Sentence, `So far: The hypothesis "x" held.`)) {
			t.Errorf("exit code %d, %s: %s", o.ExitCode, o.Headline, o.Sentence)
		}
		stop(runner.StoppedBy("me"))
	}})
	if err != nil {
		t.Fatal(err)
	}
	if o := ComputeOutcome(e, j, nil, Config{}); o.ExitCode != 2 || !strings.Contains(o.Sentence, "was stopped by me after 0 s") || len(j.Rollbacks) != 1 {
		t.Errorf("exit code %d, %s: %s; %d rollbacks", o.ExitCode, o.Headline, o.Sentence, len(j.Rollbacks))
	}
}

// quiet is a cluster whose guarantees have held so far, except for the third.
type quiet struct{ runner.Cluster }

func (quiet) CallStats(of string, _ calls.Window) calls.Stats {
	if of == "edge9" {
		return calls.Stats{}
	}
	return calls.Stats{Calls: 2, Failed: 1}
}

func (quiet) GuaranteeHolds(_ context.Context, guarantee int) (bool, any, error) {
	return guarantee != 3, nil, nil
}

func (quiet) ControlProcesses(_ context.Context, _ string, on fault.Targets) ([]string, error) {
	return on, nil
}

func (quiet) EndAllFaults(context.Context) error { return nil }

// A randomly drawn fault that another fault has made impossible is reported, but is not a failure.
func TestDrawn(t *testing.T) {
	e, _ := experiment.Parse([]byte("title: t\nmethod: [{type: action, name: a, provider: {type: process, path: 'false'}}, {type: action, name: b, provider: {type: process, path: 'true'}}]"))
	j, err := runner.Execute(t.Context(), runner.Config{Experiment: e})
	if err != nil {
		t.Fatal(err)
	}
	if out := ComputeOutcome(e, j, nil, Config{Drawn: true}); out.ExitCode != 2 {
		t.Errorf("no guarantee held, but the outcome is %+v", out)
	}
	out := ComputeOutcome(e, j, []check.Verdict{{Guarantee: 1, Result: check.Held}}, Config{Drawn: true})
	if out.ExitCode != 0 || len(out.Warnings) != 1 || !strings.HasPrefix(out.Warnings[0], "1 of the 2 drawn faults could not") {
		t.Errorf("outcome = %+v, want exit code 0 and one warning about 1 of the 2 drawn faults", out)
	}
}

// Randomly drawn faults have no hypothesis, and their guarantees have no verdict before the run ends.
func TestRunningWithoutHypothesis(t *testing.T) {
	o := ComputeOutcome(&experiment.Experiment{}, &runner.Journal{}, nil, Config{Running: true})
	if want := "So far: no step or check has failed. The guarantees are judged at the end."; o.Headline != "Running" || o.Sentence != want {
		t.Errorf("%s: %s, want %s", o.Headline, o.Sentence, want)
	}
}
