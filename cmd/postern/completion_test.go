package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/buildinfo"
)

var completions = []struct {
	line string
	want []string // some of the candidates
	only bool     // there are no others
}{
	{"postern po", []string{"policy"}, true},
	{"postern policy ", []string{"bench", "check", "diff", "eval", "explain", "template"}, true},
	{"postern help policy ev", []string{"eval"}, true},
	{"postern completion ", []string{"bash", "fish", "zsh"}, true},
	{"postern status -o ", []string{"json", "text"}, true},
	{"postern status --output j", []string{"json"}, true},
	{"postern status --output=j", []string{"json"}, true},
	{"postern -o json status --lo", []string{"--log-level"}, true},
	{"postern policy check --ki", []string{"--kind"}, true},
	{"postern policy check --kind ", []string{"auto", "endpoint", "identity", "private", "resource"}, true},
	{"postern policy template source-vpce ", nil, true},
	{"postern dev --unknown-endpoints ", []string{"allow", "refuse"}, true},
	{"postern dns ", []string{"serve", "trace"}, false},
	{"postern dns --serv", []string{"--servers"}, true}, // of `postern dns serve`
	{"postern wait --for edges,", []string{"edges,dns"}, false},
	{"postern vpc exec vpc-1 curl --", nil, true},
	{"postern policy eval --policy ", nil, true}, // a file
	{"postern template ", []string{"eval"}, true},
}

func TestComplete(t *testing.T) {
	for _, c := range completions {
		words := strings.Split(c.line, " ")[1:]
		var out, errs bytes.Buffer
		if code := run(t.Context(), append([]string{completeWord}, words...), &out, &errs); code != cli.ExitDid || errs.Len() > 0 {
			t.Errorf("%q: exit %d, %s", c.line, code, &errs)
		}
		got := strings.Fields(out.String())
		for i := range got { // the shell replaces the whole word
			got[i] = strings.TrimPrefix(got[i], "--output=")
		}
		checkCandidates(t, c.line, got, c.want, c.only)
	}
}

func checkCandidates(t *testing.T, line string, got, want []string, only bool) {
	t.Helper()
	missing := slices.ContainsFunc(want, func(w string) bool { return !slices.Contains(got, w) })
	if missing || only && len(got) != len(want) {
		t.Errorf("%q is completed by %q, want %q", line, got, want)
	}
}

// TestCompletionInBash asks bash itself, as the Tab key does.
func TestCompletionInBash(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	// TestMain has put the command on PATH.
	var script strings.Builder
	script.WriteString("source <(postern completion bash)\n")
	for _, c := range completions {
		script.WriteString("COMPREPLY=() COMP_LINE='" + c.line + "' COMP_POINT=" + "${#COMP_LINE}\nCOMP_POINT=${#COMP_LINE}\n_postern 2>/dev/null\necho \"${COMPREPLY[*]}\"\n")
	}
	out, err := exec.Command(bash, "-c", script.String()).CombinedOutput()
	if err != nil {
		t.Fatalf("bash: %v\n%s", err, out)
	}
	answers := strings.Split(string(out), "\n")
	if len(answers) != len(completions)+1 {
		t.Fatalf("%d answers to %d lines:\n%s", len(answers)-1, len(completions), out)
	}
	for i, c := range completions {
		checkCandidates(t, c.line, strings.Fields(answers[i]), c.want, c.only)
	}
}

func TestVersionAndHelp(t *testing.T) {
	say := func(args ...string) string {
		t.Helper()
		var out, errs bytes.Buffer
		if code := run(t.Context(), args, &out, &errs); code != cli.ExitDid || errs.Len() > 0 {
			t.Errorf("%q: exit %d, %s", args, code, &errs)
		}
		return out.String()
	}
	want := fmt.Sprintf("%s\ncommit %s\ndata format %d\n", buildinfo.Version, cmp.Or(buildinfo.Commit(), "unknown"), buildinfo.DataFormat)
	if a, b := say("version"), say("--version"); a != want || b != buildinfo.Version+"\n" {
		t.Errorf("version %q, --version %q", a, b)
	}
	var facts struct {
		Version, Go, Platform string
		Commit                *string
		DataFormat            int `json:"data_format"`
	}
	if err := json.Unmarshal([]byte(say("version", "-o", "json")), &facts); err != nil {
		t.Fatal(err)
	}
	if facts.Version != buildinfo.Version || !strings.HasPrefix(facts.Go, "go") || facts.Platform == "" ||
		facts.Commit == nil || facts.DataFormat != buildinfo.DataFormat {
		t.Errorf("version -o json: %v", facts)
	}
	for _, pair := range [][2][]string{
		{{"-o", "json", "help", "policy", "eval"}, {"policy", "eval", "--help"}},
		{{"help"}, {"--help"}}, {{"help", "policy"}, {"policy", "--help"}}, {{"help", "policy", "eval"}, {"policy", "eval", "--help"}}, {{"help", "dns"}, {"dns", "--help"}},
	} {
		if a, b := say(pair[0]...), say(pair[1]...); a != b || !strings.Contains(a, "Usage: postern") {
			t.Errorf("%q prints %q, and %q %q", pair[0], a, pair[1], b)
		}
	}
}
