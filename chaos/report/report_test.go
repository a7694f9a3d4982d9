package report

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
)

// story is a run of some length in which the leader is lost twice.
func story(length time.Duration, calls int) []history.Line {
	random := rand.New(rand.NewPCG(1, 2))
	end := length.Microseconds()
	at := func(part float64) int64 { return int64(part * float64(end)) }
	lines := []history.Line{
		{Kind: history.Leader, Target: "n1"},
		{Kind: history.Fault, Key: "1", Value: "process n1 kill", Members: []string{"n1"}, Call: at(.3), Return: at(.3)},
		{Kind: history.Leader, Call: at(.3), Return: at(.3)},
		{Kind: history.Leader, Target: "n2", Call: at(.32), Return: at(.32)},
		{Kind: history.Fault, Key: "2", Value: "links edge2 nodes cut", Members: []string{"edge2"}, Call: at(.4), Return: at(.4)},
		{Kind: history.Healed, Key: "1", Call: at(.5), Return: at(.5)},
		{Kind: history.Healed, Key: "2", Call: at(.7), Return: at(.7)},
		{Kind: history.Wait, Version: uint64(calls), Call: at(.71), Return: at(.72), Outcome: history.OK},
	}
	for i := range calls {
		now := end * int64(i) / int64(calls)
		l := history.Line{Client: "c", Call: now, Return: now + 500 + random.Int64N(3000), Outcome: history.OK, Version: uint64(i + 1), Target: fmt.Sprintf("n%d", i%3+1), Kind: history.Write, Key: "r", Value: fmt.Sprint(i)}
		switch i % 4 {
		case 1:
			l.Kind, l.Key, l.Target = history.Invoke, "api", fmt.Sprintf("edge%d", i/4%2+1)
		case 2:
			l = history.Line{Kind: history.Place, Target: fmt.Sprintf("edge%d", i/4%2+1), Call: now, Return: now, Version: uint64(i)}
			if l.Target == "edge2" && now > at(.4) && now < at(.7) {
				continue
			}
		case 3:
			l.Kind, l.Key, l.Target, l.Value, l.Version = history.Resolve, "<b>shop</b>.example", "dns1", "10.0.0.1", 0
			if now < at(.1) {
				l.Value = ""
			}
		}
		if l.Target == "n1" && now > at(.3) && now < at(.5) {
			l.Outcome, l.Version, l.Error = history.Failed, 0, "connection refused"
		}
		lines = append(lines, l)
	}
	for i := range 100 {
		now := end * int64(i) / 100
		lines = append(lines, history.Line{Kind: history.Machine, Key: history.Busy, Value: fmt.Sprint(40 + random.IntN(55)), Call: now, Return: now},
			history.Line{Kind: history.Machine, Key: history.Sync, Value: fmt.Sprint(1 + random.IntN(5)), Call: now, Return: now})
	}
	return lines
}

func input(lines []history.Line) Input {
	var measures measure.Set
	for _, l := range lines {
		measures.Add(l)
	}
	return Input{
		Summary: measures.Summary(nil),
		Title:   "Does the shop survive <i>a lost leader</i>?", Description: "Orders go on while the control plane elects.", Start: time.Now(), Command: "postern chaos run shop.yaml --seed 7",
		Lines: func() iter.Seq2[history.Line, error] {
			return func(yield func(history.Line, error) bool) {
				for _, l := range lines {
					if !yield(l, nil) {
						return
					}
				}
			}
		},
	}
}

// asked has the outcome of a real run, whose probe deviates after the method.
func (in Input) asked(t *testing.T, evidence ...history.Line) Input {
	t.Helper()
	broken := filepath.Join(t.TempDir(), "broken")
	e, mistakes := experiment.Parse([]byte(strings.ReplaceAll(`
title: t
steady-state-hypothesis:
  title: The door is open
  probes: [{type: probe, name: door, tolerance: 1, provider: {type: process, path: test, arguments: [-e, BROKEN]}}]
method:
- {type: action, name: shut it, provider: {type: process, path: sh, arguments: [-c, "touch BROKEN; seq 1000"]}}`, "BROKEN", broken)))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	var err error
	if in.Journal, err = runner.Execute(t.Context(), runner.Config{Experiment: e}); err != nil {
		t.Fatal(err)
	}
	in.Verdicts = []check.Verdict{
		{Guarantee: 1, Title: check.Titles[1], Result: check.Held, Checked: 1200},
		{Guarantee: 3, Title: check.Titles[3], Result: check.Violated, Checked: 90, Why: "edge2 went back from version 9 to 8", Evidence: evidence},
		{Guarantee: 8, Title: check.Titles[8], Result: check.NotExercised},
	}
	in.Outcome = verdict.ComputeOutcome(e, in.Journal, in.Verdicts, verdict.Config{Warnings: []string{"This machine was too busy."}})
	return in
}

func TestWrite(t *testing.T) {
	lines := story(time.Minute, 20_000)
	in := input(lines).asked(t, lines[1], lines[4], lines[5])
	log := filepath.Join(t.TempDir(), "n1.log")
	var text strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&text, `{"time":%q,"level":"INFO","msg":"line","n":%d}`+"\n", in.Start.Add(time.Duration(i)*30*time.Millisecond).Format(time.RFC3339Nano), i)
	}
	fmt.Fprintf(&text, "postern: certificate does not match the key\n"+`{"time":%q,"level":"ERROR","msg":"<script>alert(1)</script>"}`, in.Start.Add(20*time.Second).Format(time.RFC3339Nano))
	if err := os.WriteFile(log, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	in.Logs = map[string]string{"n1": log}
	var page strings.Builder
	if err := Write(&page, in); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"deviated from the hypothesis &#34;The door is open&#34;: after the method, door: exit code 0 instead of 1.", "This machine was too busy.", "door must give <code>1</code>", "1000\n</pre>",
		"&lt;script&gt;alert(1)", "n2 leads", "postern chaos run shop.yaml", "502 less important lines", "postern: certificate does not match the key", "behind for some seconds",
		"edge2 and nodes could not reach each other.", "Nobody could reach n1.",
		">2  links edge2 nodes cut<", "18s: fault 1 begins: process n1 kill", "24s: fault 2 begins: links edge2 nodes cut", "30s: fault 1 is cleared", // with the numbers of the bars
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	// A violated guarantee comes first, and the checks that held come last.
	order := []string{">violated<", ">deviated<", ">held<"}
	for i, result := range order[1:] {
		if strings.Index(page.String(), order[i]) > strings.Index(page.String(), result) {
			t.Errorf("%s comes before %s", result, order[i])
		}
	}
	for _, not := range []string{">not exercised<", "<script>alert", "<i>a lost", "<b>shop", "http://", "https://", "NaN", "<script"} {
		if strings.Contains(page.String(), not) {
			t.Errorf("the page has %q", not)
		}
	}
	if name := os.Getenv("REPORT"); name != "" { // to look at it
		if err := os.WriteFile(name, []byte(page.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Faults and leaders that would be too narrow to draw are merged, and failed steps take priority over other
// steps on the page.
func TestManyFaults(t *testing.T) {
	var lines []history.Line
	in := input(story(time.Hour, 10))
	in.Journal = &runner.Journal{}
	for i := range 1000 {
		at := time.Duration(i) * 3600 * time.Millisecond
		us := at.Microseconds()
		lines = append(lines,
			history.Line{Kind: history.Fault, Key: fmt.Sprint("f", i), Value: "disk n1 slow 5ms", Members: []string{"n1"}, Call: us, Return: us},
			history.Line{Kind: history.Healed, Key: fmt.Sprint("f", i), Call: us + 1000, Return: us + 1000},
			history.Line{Kind: history.Leader, Target: fmt.Sprint("n", i/500+1), Call: us, Return: us},
			history.Line{Kind: history.Leader, Call: us + 3_500_000, Return: us + 3_500_000})
		step := &runner.Run{Status: "succeeded", Start: runner.Time(in.Start.Add(at))}
		if i == 900 {
			step.Status, step.Exception = "failed", []string{"n1 does not run"}
		}
		in.Journal.Run = append(in.Journal.Run, step)
	}
	in.Lines = input(lines).Lines
	in.Summary = input(lines).Summary
	var page strings.Builder
	if err := Write(&page, in); err != nil {
		t.Fatal(err)
	}
	if rects := strings.Count(page.String(), "<rect"); rects > 620 { // one for each cell, and behind all rows
		t.Errorf("%d bars", rects)
	}
	for _, want := range []string{"n1 does not run", "800 more are in journal.json", "one or more faults", "n1 leads, 0s to 30m", "n2 leads, 30m"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

// A truncated number would read as a different number, so a bar that is too small for its number shows
// none.
func TestNumbersAreWhole(t *testing.T) {
	line := &timeline{length: 1000, link: func(int64) string { return "" }}
	for _, c := range []struct {
		to          int64
		text, class string
	}{{10, "", "fault"}, {60, "12 kill", "fault tight"}, {500, "12 kill", "fault"}} {
		s := span{to: c.to}
		b := line.newBar(s, "fault", "")
		if line.setLabelIfFits(&b, s, "12 kill"); b.Text != c.text || b.Class != c.class {
			t.Errorf("%d of 1000: %q in a bar of class %q", c.to, b.Text, b.Class)
		}
	}
}

// The page does not grow with the history, so a browser can open any report quickly.
func TestSize(t *testing.T) {
	var page strings.Builder
	if err := Write(&page, input(story(time.Hour, 400_000))); err != nil {
		t.Fatal(err)
	}
	if page.Len() > 1<<20 {
		t.Errorf("%d bytes", page.Len())
	}
}
