package chaos

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
)

func TestRandom(t *testing.T) {
	same := Random{Lasts: time.Minute}.Experiment(7)
	if !bytes.Equal(same, Random{Lasts: time.Minute}.Experiment(7)) || bytes.Equal(same, Random{Lasts: time.Minute}.Experiment(8)) {
		t.Error("a schedule does not follow from its seed")
	}
	for seed := range uint64(50) {
		e, mistakes := experiment.Parse(Random{Lasts: time.Minute}.Experiment(seed))
		if len(mistakes) > 0 {
			t.Fatalf("seed %d: %v", seed, mistakes)
		}
		if len(e.Method) < 5 {
			t.Errorf("seed %d has %d faults in a minute", seed, len(e.Method))
		}
		for _, lasts := range []time.Duration{time.Second, 15 * time.Second, time.Minute} {
			short, _ := experiment.Parse(Random{Lasts: lasts}.Experiment(seed))
			var now, pauses float64
			for _, a := range short.Method {
				before, _ := a.Before.(float64)
				after, _ := a.After.(float64)
				pauses = max(pauses, now+before+after)
				// The pauses of a background step do not delay the next step.
				if !a.Background {
					now += before + after
				}
			}
			if len(short.Method) == 0 || pauses > lasts.Seconds()+0.001 {
				t.Errorf("seed %d: %d faults last %g s, not %v", seed, len(short.Method), pauses, lasts)
			}
		}
	}
}

// The seeds differ in their kinds, and together use every kind and many more faults than a fixed list would have.
func TestRandomVariety(t *testing.T) {
	const seeds = 300
	seedsWith := map[string]int{}
	steps := map[string]bool{}
	for seed := range uint64(seeds) {
		e, mistakes := experiment.Parse(Random{Lasts: time.Minute}.Experiment(seed))
		if len(mistakes) > 0 {
			t.Fatalf("seed %d: %v", seed, mistakes)
		}
		for _, kind := range RandomKinds() {
			if strings.Contains(e.Description, " "+kind+",") {
				seedsWith[kind]++
			}
		}
		for _, a := range e.Method {
			steps[a.Name] = true
		}
		if bytes.Contains(Random{Lasts: time.Minute, FixedMembers: true}.Experiment(seed), []byte("add node")) {
			t.Errorf("seed %d adds a node, although the members are fixed", seed)
		}
	}
	for _, kind := range RandomKinds() {
		if n := seedsWith[kind]; n == 0 || n > 3*seeds/4 {
			t.Errorf("%d of %d seeds use the kind %s, want some but not most", n, seeds, kind)
		}
	}
	if len(steps) < 150 || !steps["add node"] || !steps["remove leader"] || !steps["try-transfer follower"] {
		t.Errorf("the seeds use only these %d steps: %v", len(steps), steps)
	}
}

// A killed process cannot be killed again until it is running again.
func TestRandomKillsNobodyTwice(t *testing.T) {
	for seed := range uint64(200) {
		e, _ := experiment.Parse(Random{Lasts: time.Minute}.Experiment(seed))
		now := time.Duration(0)
		down := map[string]time.Duration{}
		for _, a := range e.Method {
			before, _ := a.Before.(float64)
			if !a.Background {
				now += time.Duration(before * float64(time.Second))
			}
			f := a.Provider.Postern.Fault
			if f.Kind != fault.Process {
				continue
			}
			if until, ok := down[f.String()]; ok && now <= until {
				t.Errorf("seed %d: %s at %v, and again until %v", seed, f, now, until)
			}
			down[f.String()] = now + a.Provider.Postern.For
		}
	}
}

// Each pair occurs once before any pair is repeated.
func TestRandomPairs(t *testing.T) {
	all := len(survivableFaults) * (len(survivableFaults) - 1) / 2
	e, mistakes := experiment.Parse(RandomFaultPairExperiment(3, 40*time.Minute))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	if len(e.Method) < 4*all {
		t.Fatalf("%d faults, want each of %d pairs at least twice", len(e.Method), all)
	}
	seen := map[string]int{}
	for at := 0; at < 4*all; at += 2 {
		seen[e.Method[at].Name+" and "+e.Method[at+1].Name]++
		if at == 2*all-2 && len(seen) != all {
			t.Errorf("%d pairs came first, want %d", len(seen), all)
		}
	}
	for pair, times := range seen {
		if times != 2 {
			t.Errorf("%s: %d times", pair, times)
		}
	}
	if lasts := RandomFaultPairExperiment(3, 10*time.Second); !bytes.Equal(lasts, RandomFaultPairExperiment(3, 10*time.Second)) || bytes.Equal(lasts, RandomFaultPairExperiment(4, 10*time.Second)) {
		t.Error("the order does not follow from the seed")
	}
}

func TestPairs(t *testing.T) {
	pairs := 0
	for _, text := range FaultPairExperiments(20) {
		e, mistakes := experiment.Parse(text)
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		pairs += len(e.Method) / 2
	}
	if want := len(survivableFaults) * (len(survivableFaults) - 1) / 2; pairs != want {
		t.Errorf("%d pairs, want %d", pairs, want)
	}
}

// The shortest schedule has exactly the steps that the failure needs.
func TestShrink(t *testing.T) {
	for _, needed := range [][]string{{"process leader kill"}, {"disk leader hang", "process leader pause"}, {"links edges nodes cut", "process dns1 kill", "snapshots edge1 corrupt"}} {
		var b strings.Builder
		b.WriteString("title: t\nmethod:\n")
		for _, f := range survivableFaults {
			fmt.Fprintf(&b, "- {type: action, name: x, provider: {type: postern, fault: %s}}\n", f)
		}
		runs := 0
		text, err := ShrinkExperiment(t.Context(), []byte(b.String()), func(_ context.Context, text []byte, _ int) (bool, error) {
			runs++
			for _, f := range needed {
				if !strings.Contains(string(text), f) {
					return false, nil
				}
			}
			return true, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		e, _ := experiment.Parse(text)
		if len(e.Method) != len(needed) || runs > 40 {
			t.Errorf("%d steps after %d runs, want %d: %s", len(e.Method), runs, len(needed), text)
		}
	}
	_, err := ShrinkExperiment(t.Context(), Random{Lasts: time.Minute}.Experiment(1),
		func(context.Context, []byte, int) (bool, error) { return false, nil })
	if err == nil {
		t.Error("shrank an experiment that passes")
	}
}

// Whichever steps are removed, the remaining steps keep their start times, and the method keeps its end
// time.
func TestShrinkKeepsTimes(t *testing.T) {
	const method = `
title: t
method:
- {type: action, name: a, pauses: {before: 1, after: 2}, provider: {type: process, path: "true"}}
- {type: action, name: b, background: true, pauses: {before: 4}, provider: {type: process, path: "true"}}
- {type: action, name: c, pauses: {after: 8.5}, provider: {type: process, path: "true"}}
- {type: action, name: d, background: true, provider: {type: process, path: "true"}}
- {type: action, name: e, pauses: {before: 16}, provider: {type: process, path: "true"}}
- {type: action, name: f, pauses: {before: 32, after: 64}, provider: {type: process, path: "true"}}
`
	times := func(text []byte) map[string]float64 {
		e, mistakes := experiment.Parse(text)
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		seconds := func(pause any) float64 { s, _ := pause.(float64); return s }
		begins, now := map[string]float64{}, 0.0
		for _, a := range e.Method {
			begins[a.Name] = now + seconds(a.Before)
			if !a.Background {
				now = begins[a.Name] + seconds(a.After)
			}
			begins["end"] = max(begins["end"], now, begins[a.Name]+seconds(a.After))
		}
		return begins
	}
	want := times([]byte(method))
	for kept := 1; kept < 1<<6; kept++ {
		_, err := ShrinkExperiment(t.Context(), []byte(method), func(_ context.Context, text []byte, _ int) (bool, error) {
			got := times(text)
			for name, begins := range got {
				if begins != want[name] {
					t.Errorf("%s at %g s, not at %g, in %s", name, begins, want[name], text)
				}
			}
			for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
				if _, there := got[name]; !there && kept&(1<<i) != 0 {
					return false, nil
				}
			}
			return true, nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// If a pause is a setting, its length is known only at run time, so the pause is kept when its step is
// removed.
func TestShrinkKeepsSettings(t *testing.T) {
	const method = `
title: t
method:
- {type: action, name: a, pauses: {after: 2}, provider: {type: process, path: "true"}}
- {type: action, name: b, background: true, pauses: {before: "${wait}"}, provider: {type: process, path: "true"}}
- {type: action, name: c, provider: {type: process, path: "true"}}
- {type: action, name: d, provider: {type: process, path: "true"}}
`
	text, err := ShrinkExperiment(t.Context(), []byte(method), func(_ context.Context, text []byte, _ int) (bool, error) {
		return strings.Contains(string(text), `"name": "d"`), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	e, _ := experiment.Parse(text)
	var got []string
	for _, a := range e.Method {
		got = append(got, fmt.Sprintln(a.Name, a.Background, a.Before, a.After))
	}
	if want := []string{"pause false <nil> 2\n", "pause true ${wait} <nil>\n", "d false <nil> <nil>\n"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestEverySeedEnds(t *testing.T) {
	for _, kind := range []string{"kill", "pause"} {
		for seed := range uint64(200) {
			text := Random{Lasts: 30 * time.Second, Kinds: []string{kind}}.Experiment(seed)
			if _, problems := experiment.Parse(text); len(problems) > 0 {
				t.Errorf("%s, seed %d: %v", kind, seed, problems)
			}
		}
	}
}

func TestNoEdgeDeniesTheProgramOfARandomExperiment(t *testing.T) {
	for hasProgram, want := range map[bool]time.Duration{false: experiment.TestedBound, true: 0} {
		e, mistakes := experiment.Parse(Random{Lasts: time.Minute, HasProgram: hasProgram}.Experiment(2))
		if len(mistakes) > 0 {
			t.Fatal(mistakes)
		}
		if got := e.ClusterWith(experiment.Cluster{}).MaxStaleness[experiment.EdgeName(2)]; got != want {
			t.Errorf("with a program = %t, edge2 has the bound %v, want %v", hasProgram, got, want)
		}
	}
}
