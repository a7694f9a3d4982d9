package chaos

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/junit"
)

// The file from an earlier run is removed before anything can abort this run.
func TestJUnit(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "junit.xml")
	has := func(want string) {
		t.Helper()
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%v, %s, want %s", err, text, want)
		}
	}
	if err := os.WriteFile(file, []byte("held"), 0o600); err != nil {
		t.Fatal(err)
	}
	commands := struct {
		Chaos Commands `cmd:""`
	}{}
	if code := cli.Run(t.Context(), &commands, []string{"chaos", "run", "x.yaml", "--junit", file, "--out", dir}, io.Discard, io.Discard); code != cli.ExitUsage {
		t.Errorf("exit code %d for a directory of results that is there", code)
	}
	has(`tests="1" failures="0" errors="1"`)

	result := &chaos.Result{Journal: &runner.Journal{}, Verdicts: []check.Verdict{{Guarantee: 1, Title: "writes survive", Result: check.NotExercised, Why: "it takes a fault"}}}
	result.Outcome = verdict.ComputeOutcome(&experiment.Experiment{}, result.Journal, result.Verdicts, verdict.Config{})
	if err := junit.Write(file, suiteOfRun("t", result)); err != nil {
		t.Fatal(err)
	}
	has(`<skipped message="Guarantee 1, writes survive, was not exercised: it takes a fault">`)

	result.Outcome = verdict.Outcome{IsAnswer: true, Findings: []verdict.Finding{{Name: "the faults", Result: verdict.Held}}}
	if err := junit.Write(file, suiteOfRun("t", result)); err != nil {
		t.Fatal(err)
	}
	has(`tests="1" failures="0" errors="0" skipped="1"`)

	doubt := func(r *evidence.Result) { r.AddDoubt("burst", "Only the burst allowed the rate.") }
	result.Outcome = verdict.ComputeOutcome(&experiment.Experiment{}, result.Journal, result.Verdicts, verdict.Config{AddEvidence: doubt})
	if err := junit.Write(file, suiteOfRun("t", result)); err != nil {
		t.Fatal(err)
	}
	has(`tests="1" failures="0" errors="1" skipped="0"`)
	has(`<error message="Only the burst allowed the rate.">`)
}
