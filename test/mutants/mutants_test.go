// Package mutants proves that the guarantee checkers find faults. It runs Postern with known faults, one at a time, and
// fails if a checker misses a fault or reports a fault that is not there.
//
// `make mutants` runs all mutants, each on a cluster of real processes.
package mutants

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/sim"
)

var (
	binary   = flag.String("mutants", "", "run all mutants, those of consensus with this binary; it and this test are built with the overlay")
	nodes    = flag.String("nodes", "", "run those of the nodes' disks with these tests of controlplane/cluster, built in the same way")
	only     = flag.String("only", "", "run only mutants whose names contain this, or those on \"real processes\" or \"simulated disks\"")
	beside   = flag.Int("beside", 2, "how many clusters run at the same time")
	keep     = flag.String("keep", "", "keep the results of each run in this directory")
	simulate = flag.String("simulate", "", "simulate the experiment in this directory, for TestMutants")
	seed     = flag.Uint64("seed", 1, "seed of that simulation")
)

const (
	// atMost is a timeout far above the duration of any run.
	atMost = 90 * time.Second
	// stuck is the time after which a mutated node that should have caught up immediately is assumed never to catch up.
	stuck = 20 * time.Second
)

// run is one run of a cluster.
type run struct {
	mutation
	took     time.Duration
	verdicts []check.Verdict
	err      error
}

// text describes the faults in human-readable form.
func (m mutation) text() string {
	switch {
	case m.where == disks:
		return m.faults
	case m.faults == none:
		return "the load alone"
	}
	var out []string
	for _, one := range strings.Split(m.faults, ", ") {
		_, what, _ := strings.Cut(one, " ")
		out = append(out, what)
	}
	return strings.Join(out, ", ")
}

// experiment returns the experiment for a mutation. If the mutation has a guarantee, the experiment stops as soon as
// the guarantee is violated.
func (m mutation) experiment() []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "title: %q\n", m.text())
	if m.guarantee > 0 {
		fmt.Fprintf(&b, `runtime: {hypothesis: {strategy: continuously, frequency: 0.3, fail_fast: true}}
steady-state-hypothesis:
  title: the guarantee holds
  probes:
  - {type: probe, name: guarantee, provider: {type: postern, guarantee: %d}}
`, m.guarantee)
	}
	b.WriteString("extensions: [{name: postern, cluster: {max_staleness: {edge2: 2s}}}]\n")
	b.WriteString("method:\n")
	end, now := loadAlone, time.Duration(0)
	if !m.real() {
		end = simulated
	}
	for _, one := range strings.Split(m.faults, ", ") {
		if one == none {
			continue
		}
		before, what, _ := strings.Cut(one, " ")
		what, lasts, _ := strings.Cut(what, " for ")
		pause, _ := time.ParseDuration(before)
		length, _ := time.ParseDuration(lasts)
		now += pause
		end = max(end, now+length+afterFaults)
		fmt.Fprintf(&b, "- {type: action, name: %q, pauses: {before: %g}, provider: {type: postern, fault: %q, for: %s}}\n", what, pause.Seconds(), what, lasts)
	}
	fmt.Fprintf(&b, "- {type: probe, name: go on, pauses: {before: %g}, provider: {type: postern, guarantee: 14}}\n", (end - now).Seconds())
	return []byte(b.String())
}

const (
	// loadAlone is the minimum duration of the load. simulated is the minimum in simulations, which perform fewer
	// operations per second.
	loadAlone   = 5 * time.Second
	simulated   = 40 * time.Second
	afterFaults = time.Second
)

// execute runs Postern with a mutation, or unmodified if the mutation has no name.
func execute(ctx context.Context, dir string, m mutation, seed int) (r run) {
	began := time.Now()
	r.mutation = m
	defer func() { r.took = time.Since(began) }()
	if m.where == disks {
		r.verdicts, r.err = m.test(ctx)
		return r
	}
	if r.err = os.MkdirAll(dir, 0o700); r.err != nil {
		return r
	}
	file := filepath.Join(dir, "experiment.yaml")
	if r.err = os.WriteFile(file, m.experiment(), 0o600); r.err != nil {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, atMost)
	defer cancel()
	var cmd *exec.Cmd
	results := filepath.Join(dir, "run")
	if m.real() {
		cmd = exec.CommandContext(ctx, *binary, "chaos", "run", file, "--out", results, "--rate", "10", "--seed", strconv.Itoa(seed), "-o", "json")
	} else {
		cmd = exec.CommandContext(ctx, os.Args[0], "-test.run", "^TestSimulated$", "-simulate", dir, "-seed", strconv.Itoa(seed))
	}
	cmd.Env = append(os.Environ(), "MUTANT="+m.name)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 15 * time.Second
	said, failed := cmd.CombinedOutput()
	text, err := os.ReadFile(filepath.Join(results, "verdicts.json"))
	if err == nil {
		err = json.Unmarshal(text, &r.verdicts)
	}
	if err != nil {
		r.err = fmt.Errorf("no verdicts: %w: %s", failed, said)
	}
	return r
}

// attempts is the maximum number of runs for a mutant, each with a different seed. A mutant's misbehavior can depend on
// timing, and failures on an overloaded machine prove nothing.
const attempts = 6

// persist runs a mutation until a checker catches it. A run without a mutation has a single attempt.
func persist(ctx context.Context, dir string, m mutation) run {
	began := time.Now()
	for n := 1; ; n++ {
		r := execute(ctx, fmt.Sprintf("%s-%d", dir, n), m, n)
		r.took = time.Since(began)
		if _, ok := r.result(); ok || m.name == "" || n == attempts {
			return r
		}
	}
}

// TestSimulated performs one run of TestMutants in a separate process, because a process can have only one mutant.
func TestSimulated(t *testing.T) {
	if *simulate == "" {
		t.Skip("TestMutants runs this")
	}
	text, err := os.ReadFile(filepath.Join(*simulate, "experiment.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	results := filepath.Join(*simulate, "run")
	if err := os.Mkdir(results, 0o700); err != nil {
		t.Fatal(err)
	}
	lines, err := os.Create(filepath.Join(results, "history.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	result, err := sim.Run(t.Context(), sim.Config{Experiment: e, Seed: *seed, Rate: 5, History: lines})
	if err != nil {
		t.Fatal(err)
	}
	verdicts, err := json.Marshal(result.Verdicts)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(results, "verdicts.json"), verdicts, 0o600); err != nil {
		t.Fatal(err)
	}
}

// result describes the outcome of a run. ok is false if a checker is wrong.
func (r run) result() (text string, ok bool) {
	if r.err != nil {
		return r.err.Error(), false
	}
	var others []string
	for _, v := range r.verdicts {
		switch {
		case v.Result != check.Violated:
		case v.Guarantee == r.guarantee:
			return v.Why, true
		default:
			others = append(others, fmt.Sprintf("%d: %s", v.Guarantee, v.Why))
		}
	}
	if r.name == "" {
		return strings.Join(append(others, "held"), "; "), len(others) == 0
	}
	return strings.Join(append([]string{"SURVIVED"}, others...), "; "), false
}

func TestMutants(t *testing.T) {
	if *binary == "" {
		t.Skip("`make mutants` runs this")
	}
	var todo []mutation
	for _, m := range mutations {
		if !strings.Contains(m.name, *only) && (*only != string(m.where) || *only == "") {
			continue
		}
		alone := mutation{faults: m.faults, where: m.where}
		if !slices.Contains(todo, alone) {
			todo = append(todo, alone)
		}
		todo = append(todo, m)
	}
	dir := *keep
	if dir == "" {
		dir = t.TempDir()
	}
	runs := make([]run, len(todo))
	var (
		all  sync.WaitGroup
		mu   sync.Mutex
		done int
	)
	began := time.Now()
	free := make(chan struct{}, *beside)
	for i, m := range todo {
		free <- struct{}{}
		all.Go(func() {
			defer func() { <-free }()
			r := persist(t.Context(), filepath.Join(dir, fmt.Sprintf("%02d-%s", i, m.name)), m)
			mu.Lock()
			defer mu.Unlock()
			runs[i] = r
			done++
			text, ok := r.result()
			mark := "ok  "
			if !ok {
				mark = "FAIL"
			}
			fmt.Printf("%3d/%d %4.0fs  %s %s: %s\n", done, len(todo), time.Since(began).Seconds(), mark, r.title(), text)
		})
	}
	all.Wait()
	fmt.Println()
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "POSTERN …\tGUARANTEE\tBROUGHT OUT BY\tCAUGHT AFTER")
	for _, r := range runs {
		text, ok := r.result()
		if !ok {
			t.Errorf("the mutant run %q failed: %s", r.title(), text)
		}
		if r.name != "" {
			fmt.Fprintf(table, "%s\t%d\t%s\t%.1f s\n", r.does, r.guarantee, r.text(), r.took.Seconds())
		}
	}
	_ = table.Flush()
	fmt.Printf("\n%d runs in %.0f s\n", len(runs), time.Since(began).Seconds())
}

func (r run) title() string {
	if r.name == "" {
		return strings.TrimSuffix("unmutated, "+r.text()+", "+string(r.where), ", ")
	}
	return r.name
}
