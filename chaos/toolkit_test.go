package chaos

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
)

// Experiments in the forms that Chaos Toolkit's reference describes either run as they do in Chaos Toolkit,
// or report what is missing.
func TestToolkit(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the programs are those of Unix")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/secret" && r.Header.Get("Authorization") != "Bearer open":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Method == http.MethodPost:
			w.WriteHeader(http.StatusCreated)
		}
		fmt.Fprint(w, `{"orders": [{"id": 1, "state": "paid"}, {"id": 2, "state": "new"}]}`)
	}))
	defer server.Close()
	dir := t.TempDir()
	cases := map[string]string{
		"background.yaml":                "completed; meanwhile 200, load 0",
		"bypass.yaml":                    "lacks: Postern lacks this control: write dry: true",
		"concepts.json":                  "lacks: Postern can't call chaosk8s.probes.all_healthy",
		"configuration-environment.json": `lacks: the type of a setting "environment": must be env, probe or vault`,
		"configuration-dynamic.json":     "completed; print 0 hello again",
		"configuration-env.yaml":         "completed; print 0 garden 3 false [1,2]",
		"controls.yaml":                  "lacks: controls are functions in Python",
		"dry.yaml":                       "completed; delete all, look 0",
		"extensions.yaml":                "completed; post 201",
		"full.yaml":                      "completed, well; traffic 0 attack -rate=3, total 0 query orders --last",
		"hello.json":                     "completed; hello 0 hello",
		"missing-variable.yaml":          "lacks: the environment variable CHAOS_TEST_MISSING is not set",
		"python.yaml":                    "lacks: Postern can't call chaosaws.ec2.actions.stop_instance",
		"references.yaml":                "completed, well; orders 200",
		"rollbacks-always.yaml":          "completed, unwell; mend 0 mended",
		"rollbacks-deviated.yaml":        "completed, well; look 0",
		"rollbacks-reference.yaml":       "completed; restart 0 restarted, restart 0 restarted",
		"safeguards.yaml":                "completed; look 0",
		"secrets-vault.yaml":             "lacks: Postern doesn't ask Vault",
		"secrets.yaml":                   "completed; ask 200",
		"strategy-continuously.yaml":     "completed, well; look 0",
		"tolerance-filter.yaml":          "completed, well",
		"tolerance-target.yaml":          `lacks: the tolerance has no path`,
		"values.yaml":                    `completed; create 0 orders, read 200, print 0 {"orders":[{"id":1,"state":"paid"},{"id":2,"state":"new"}]}`,
		"tolerance-jsonpath.yaml":        "completed, well",
		"tolerance-list.yaml":            "completed, well",
		"tolerance-probe.yaml":           "completed, well",
		"tolerance-range.yaml":           "completed, well",
		"tolerance-regex.yaml":           "completed, well",
		"tolerance-scalar.yaml":          "completed, well",
	}
	files, err := filepath.Glob("testdata/toolkit/*")
	if err != nil || len(files) != len(cases) {
		t.Fatalf("%d files for %d cases, %v", len(files), len(cases), err)
	}
	for _, file := range files {
		name := filepath.Base(file)
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := became(t, text, map[string]any{"server": server.URL, "dir": dir})
			if want, lacks := strings.CutPrefix(cases[name], "lacks: "); got != want && (!lacks || !strings.Contains(got, want)) {
				t.Errorf("got  %s\nwant %s", got, cases[name])
			}
		})
	}
	if _, err := os.Stat(filepath.Join(dir, "deleted")); err == nil {
		t.Error("a dry action was done")
	}
}

// became runs an experiment and summarizes its outcome in one line.
func became(t *testing.T, text []byte, variables map[string]any) string {
	t.Helper()
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 {
		return mistakes[0].Error()
	}
	j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Variables: variables})
	if err != nil {
		return err.Error()
	}
	out := string(j.Status)
	if before := j.SteadyStates.Before; before != nil {
		out += map[bool]string{true: ", well", false: ", unwell"}[before.Met && !j.Deviated]
	}
	var did []string
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		one := r.Name()
		if output, ok := r.Output.(map[string]any); ok {
			one = strings.TrimSpace(fmt.Sprintln(one, output["status"], strings.TrimSpace(fmt.Sprint(orNothing(output["stdout"])))))
		}
		if r.Exception != nil {
			b, _ := json.Marshal(r.Exception)
			one += string(b)
		}
		did = append(did, one)
	}
	if len(did) > 0 {
		out += "; " + strings.Join(did, ", ")
	}
	return out
}

func orNothing(v any) any {
	if v == nil {
		return ""
	}
	return v
}
