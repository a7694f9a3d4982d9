package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
)

var (
	binary = flag.String("library", "", "run all experiments with this binary")
	only   = flag.String("only", "", "run only experiments whose names contain this")
	beside = flag.Int("beside", 2, "how many clusters run at the same time")
	seed   = flag.Uint64("sim", 0, "run them in simulation with this seed")
)

// ranFor is much longer than any experiment takes.
const ranFor = 3 * time.Minute

// violated is the exit code of a run in which something did not hold.
const violated = 1

// exercise is an experiment of the library that ran on a cluster of its own.
type exercise struct {
	name     string
	took     time.Duration
	verdicts []check.Verdict
	// failed is what the command printed if something was violated, or if it could not run.
	failed string
	// undone means that the experiment could not run. On an overloaded machine, members of the cluster may
	// not respond in time, so such a run is retried once. A run with a violation is not retried.
	undone bool
}

// perform runs an experiment as a user does.
func perform(ctx context.Context, file, results string) (x exercise) {
	began := time.Now()
	x.name = strings.TrimSuffix(filepath.Base(file), ".yaml")
	defer func() { x.took = time.Since(began) }()
	ctx, cancel := context.WithTimeout(ctx, ranFor)
	defer cancel()
	out := filepath.Join(results, x.name)
	// With a bound at one edge, each experiment also exercises guarantee 8.
	args := []string{"chaos", "run", file, "--out", out, "--max-staleness", "edge2=2s"}
	if *seed != 0 {
		args = append(args, "--sim", "--seed", fmt.Sprint(*seed))
	}
	cmd := exec.CommandContext(ctx, *binary, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 30 * time.Second // to end the cluster
	said, err := cmd.CombinedOutput()
	if err != nil {
		x.failed = fmt.Sprintf("%v\n%s", errors.Join(err, context.Cause(ctx)), said)
		x.undone = cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != violated
	}
	text, err := os.ReadFile(filepath.Join(out, verdictsFile))
	if err == nil {
		err = json.Unmarshal(text, &x.verdicts)
	}
	if err != nil && x.failed == "" {
		x.failed = fmt.Sprintf("no verdicts: %v", err)
	}
	return x
}

// numbers lists the guarantees with a result.
func (x exercise) numbers(result check.Result) string {
	var out []string
	for _, v := range x.verdicts {
		if v.Result == result {
			out = append(out, fmt.Sprint(v.Guarantee))
		}
	}
	return strings.Join(out, " ")
}

// claimed returns the guarantees that an experiment names in its hypothesis.
func claimed(t *testing.T, file string) []int {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 {
		t.Fatalf("invalid experiment: %s:%v", file, mistakes)
	}
	var out []int
	for _, p := range e.Hypothesis.Probes {
		if p.Provider.Postern != nil {
			out = append(out, p.Provider.Postern.Guarantee)
		}
	}
	return out
}

// unavailable returns why an experiment cannot run here, or "" if it can. In CI, a missing tool is an error.
func unavailable(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if *seed != 0 && (strings.Contains(string(text), "type: process") || strings.Contains(string(text), "client:")) {
		return "runs programs, which a simulation cannot"
	}
	if *seed != 0 && strings.Contains(string(text), "cluster: add node") {
		return "adds a node, which a simulation cannot"
	}
	for _, tool := range []string{"aws", "dig"} {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv("CI") == "" && strings.Contains(string(text), "path: "+tool) {
			return "needs " + tool
		}
	}
	return ""
}

// TestLibrary runs the experiments in this directory on real processes. All guarantees must hold, and each
// run must exercise the guarantees that its experiment is about.
func TestLibrary(t *testing.T) {
	if *binary == "" {
		t.Skip("`make chaos` runs this")
	}
	files, err := filepath.Glob("experiments/*" + *only + "*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no experiment has a name with %q: %v", *only, err)
	}
	files = slices.DeleteFunc(files, func(file string) bool {
		why := unavailable(t, file)
		if why != "" {
			fmt.Printf("%s is left out, because it %s\n", filepath.Base(file), why)
		}
		return why != ""
	})
	results, err := os.MkdirTemp("", "postern-experiments-")
	if err != nil {
		t.Fatal(err)
	}
	for _, attempt := range []string{"1", "2"} {
		if err := os.Mkdir(filepath.Join(results, attempt), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	var (
		all  sync.WaitGroup
		mu   sync.Mutex
		done int
	)
	began := time.Now()
	ran := make([]exercise, len(files))
	free := make(chan struct{}, *beside)
	for i, file := range files {
		about := claimed(t, file)
		free <- struct{}{}
		all.Go(func() {
			defer func() { <-free }()
			x := perform(t.Context(), file, filepath.Join(results, "1"))
			if x.undone && x.numbers(check.Violated) == "" {
				x = perform(t.Context(), file, filepath.Join(results, "2"))
			}
			for _, v := range x.verdicts {
				// A simulation may exercise fewer guarantees. For example, simulated links have no
				// certificates.
				if x.failed == "" && *seed == 0 && v.Result == check.NotExercised && slices.Contains(about, v.Guarantee) {
					x.failed = fmt.Sprintf("guarantee %d, which the experiment is about, was not exercised", v.Guarantee)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			ran[i] = x
			done++
			mark := "ok  "
			if x.failed != "" {
				mark = "FAIL"
			}
			fmt.Printf("%3d/%d %4.0fs  %s %s\n", done, len(files), time.Since(began).Seconds(), mark, x.name)
			if x.failed != "" {
				fmt.Println(strings.TrimSpace(x.failed))
			}
		})
	}
	all.Wait()
	fmt.Println()
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "EXPERIMENT\tSECONDS\tHELD\tVIOLATED\tNOT EXERCISED")
	for _, x := range ran {
		fmt.Fprintf(table, "%s\t%.0f\t%s\t%s\t%s\n", x.name, x.took.Seconds(), x.numbers(check.Held), x.numbers(check.Violated), x.numbers(check.NotExercised))
		if x.failed != "" {
			t.Errorf("%s failed", x.name)
		}
	}
	_ = table.Flush()
	fmt.Printf("\n%d experiments in %.0f s\n", len(ran), time.Since(began).Seconds())
	if t.Failed() {
		fmt.Printf("reports: %s\n", results)
		return
	}
	if err := os.RemoveAll(results); err != nil {
		t.Error(err)
	}
}
