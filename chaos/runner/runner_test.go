package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/test/poll"
)

// lab records what an experiment does to a cluster.
type lab struct {
	mu    sync.Mutex
	did   []string
	holds bool
}

func (l *lab) note(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.did = append(l.did, fmt.Sprintf(format, args...))
}

func (l *lab) InjectFault(_ context.Context, f fault.Fault, lasts time.Duration) (*Injection, error) {
	l.note("%v for %v", f, lasts)
	return &Injection{Fault: f}, nil
}

func (l *lab) ControlProcesses(_ context.Context, operation string, on fault.Targets) ([]string, error) {
	l.note("%s %v", operation, on)
	return on, nil
}

func (l *lab) GuaranteeHolds(context.Context, int) (bool, any, error) { return l.holds, "shown", nil }

func (l *lab) CallStats(string, calls.Window) (s calls.Stats) {
	for ms := range int64(100) {
		s.Add(history.Line{Return: ms * 1000, Outcome: history.OK})
	}
	s.Add(history.Line{Outcome: history.Failed})
	return s
}

func (l *lab) EndAllFaults(ctx context.Context) error {
	l.note("end")
	return ctx.Err()
}

func parse(t *testing.T, text string) *experiment.Experiment {
	t.Helper()
	e, mistakes := experiment.Parse([]byte(text))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	return e
}

func execute(t *testing.T, text string, cluster Cluster) *Journal {
	t.Helper()
	observer, _ := cluster.(Observer)
	j, err := Execute(t.Context(), Config{Experiment: parse(t, text), Cluster: cluster, Observer: observer})
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func names(runs []*Run) []string {
	var out []string
	for _, r := range runs {
		out = append(out, r.Name()+" "+r.Status)
	}
	return out
}

// The responses to the load's clients are summarized as a number that a tolerance can check.
func TestCalls(t *testing.T) {
	told := map[string]bool{}
	watch := func(_ Phase, r *Run, ended bool) {
		if ended {
			told[r.Name()] = r.ToleranceMet != nil && *r.ToleranceMet // currentSettings by then
		}
	}
	j, err := Execute(t.Context(), Config{Cluster: &lab{}, Observer: &lab{}, Watch: watch, Experiment: parse(t, `
title: t
method:
- {type: probe, name: quick, tolerance: {type: range, range: [90, 100]}, provider: {type: postern, latency: edges p90}}
- {type: probe, name: slow, tolerance: [0, 50], provider: {type: postern, latency: edges p90}}
- {type: probe, name: errors, tolerance: {type: range, range: [0.5, 1]}, provider: {type: postern, errors: all}}
`)})
	if err != nil {
		t.Fatal(err)
	}
	for i, met := range []bool{true, false, true} {
		if r := j.Run[i]; r.ToleranceMet == nil || *r.ToleranceMet != met || told[r.Name()] != met {
			t.Errorf("%s: %v %v, told %t", r.Name(), r.Output, r.Exception, told[r.Name()])
		}
	}
}

func TestExecute(t *testing.T) {
	healthy := true
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Method == http.MethodPost {
			healthy = r.FormValue("healthy") == "true"
		}
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		fmt.Fprintf(w, `{"healthy": %v, "asked": %q}`, healthy, r.URL.Query().Get("q"))
	}))
	defer server.Close()
	text := `
title: t
configuration: {url: "` + server.URL + `"}
steady-state-hypothesis:
  title: healthy
  probes:
  - type: probe
    name: healthy
    tolerance: {type: jsonpath, path: $.healthy, target: body, expect: true}
    provider: {type: http, url: "${url}", arguments: {q: a b}}
  - type: probe
    name: guarantee
    provider: {type: postern, guarantee: 1}
method:
- {type: action, name: cut, provider: {type: postern, fault: link n1 n2 cut, for: 5s}}
- {type: action, name: sicken, provider: {type: http, method: post, url: "${url}", arguments: {healthy: false}}}
- {type: probe, name: late, background: true, pauses: {before: 0.05}, provider: {type: http, url: "${url}"}}
- {type: action, name: kill, provider: {type: postern, cluster: kill leader}}
rollbacks:
- {type: action, name: heal, provider: {type: http, method: post, url: "${url}", arguments: {healthy: true}}}
`
	l := &lab{holds: true}
	j := execute(t, text, l)
	if j.Status != Completed || !j.Deviated || !j.SteadyStates.Before.Met || j.SteadyStates.After.Met || !j.SteadyStates.Recovered.Met {
		b, _ := json.MarshalIndent(j, "", " ")
		t.Errorf("journal = %s, want a completed run that deviated after the method and then recovered", b)
	}
	if got := names(j.Run); !slices.Equal(got, []string{"cut succeeded", "sicken succeeded", "kill succeeded", "late succeeded"}) {
		t.Errorf("ran %v", got)
	}
	if want := []string{"link n1 n2 cut for 5s", "kill leader", "end"}; !slices.Equal(l.did, want) {
		t.Errorf("did %v", l.did)
	}

	// Without the guarantee, the experiment does not begin.
	l = &lab{}
	j = execute(t, text, l)
	if j.SteadyStates.Before.Met || len(j.Run) > 0 || len(j.Rollbacks) > 0 || !slices.Equal(l.did, []string{"end"}) {
		t.Errorf("ran %v and %v on a sick system", names(j.Run), l.did)
	}
}

func TestContinuously(t *testing.T) {
	flag := filepath.Join(t.TempDir(), "sick")
	j := execute(t, `
title: t
steady-state-hypothesis:
  title: no flag
  probes:
  - {type: probe, name: flag, tolerance: 1, provider: {type: process, path: test, arguments: ["-e", "`+flag+`"]}}
method:
- {type: action, name: sicken, pauses: {after: 30}, provider: {type: process, path: touch, arguments: ["`+flag+`"]}}
- {type: action, name: never, provider: {type: process, path: touch, arguments: [x]}}
rollbacks:
- {type: action, name: heal, provider: {type: process, path: rm, arguments: "`+flag+`"}}
runtime: {hypothesis: {strategy: continuously, frequency: 0.01, fail_fast: true}}
`, nil)
	during := j.SteadyStates.During
	if !j.Deviated || len(during) < 1 || during[len(during)-1].Met || len(j.Run) != 1 || !j.SteadyStates.Recovered.Met {
		t.Errorf("%+v ran %v", j.SteadyStates, names(j.Run))
	}
}

// A failure that occurs between two checks is caught by a final check at the end of the method.
func TestDuringSeesTheEnd(t *testing.T) {
	flag := filepath.Join(t.TempDir(), "sick")
	j := execute(t, `
title: t
steady-state-hypothesis:
  title: no flag
  probes:
  - {type: probe, name: flag, tolerance: 1, provider: {type: process, path: test, arguments: ["-e", "`+flag+`"]}}
method:
- {type: action, name: sicken, pauses: {before: 0.1}, provider: {type: process, path: touch, arguments: ["`+flag+`"]}}
runtime: {hypothesis: {strategy: during-method-only, frequency: 600}}
`, nil)
	if during := j.SteadyStates.During; !j.Deviated || len(during) != 2 || !during[0].Met || during[1].Met {
		t.Errorf("steady states = %+v, want a deviation, with one check met and then one unmet during the method", j.SteadyStates)
	}
}

func TestProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the programs are those of Unix")
	}
	t.Setenv("GREETING", "hello")
	left := filepath.Join(t.TempDir(), "left")
	ended := filepath.Join(t.TempDir(), "ended")
	j := execute(t, `
title: t
configuration: {who: {type: env, key: GREETING}, n: 5, now: {type: probe, name: now, provider: {type: process, path: echo, arguments: [dynamic]}}}
method:
- {type: probe, name: list, provider: {type: process, path: printf, arguments: ["%s|%s|%s", "${who} you", "", "${n}", "${now}"]}}
- {type: probe, name: shell, provider: {type: process, path: echo, arguments: "$who $n >&2; exit 3"}}
- {type: probe, name: missing, provider: {type: process, path: no-such-program}}
- {type: probe, name: slow, provider: {type: process, path: sh, timeout: 0.2, arguments: ["-c", "(until test -e `+ended+`; do sleep 0.05; done; touch `+left+`) & sleep 60"]}}
`, nil)
	for i, want := range []string{
		`succeeded {"status":0,"stderr":"","stdout":"hello you|5|dynamic"}`,
		`succeeded {"status":3,"stderr":"hello 5\n","stdout":""}`,
		`failed null`,
		`failed {"status":-1,"stderr":"","stdout":""}`,
	} {
		b, _ := json.Marshal(j.Run[i].Output)
		if got := j.Run[i].Status + " " + string(b); got != want {
			t.Errorf("step %s = %s, %v; want %s", j.Run[i].Name(), got, j.Run[i].Exception, want)
		}
	}
	if why := j.Run[3].Exception; len(why) != 1 || !strings.Contains(why[0], "did not end within 200ms") {
		t.Errorf("slow failed with %q", why)
	}
	if err := os.WriteFile(ended, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	poll.Never(t, 500*time.Millisecond, "the program's child has outlived the step", func() bool {
		_, err := os.Stat(left)
		return err == nil
	})
}

func TestInterrupted(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	l := &lab{}
	e := parse(t, `
title: t
method:
- {type: action, name: cut, provider: {type: postern, fault: link n1 n2 cut}}
- {type: action, name: sleep, provider: {type: process, path: sleep, arguments: [60]}}
- {type: action, name: never, provider: {type: postern, cluster: kill n1}}
rollbacks:
- {type: action, name: start, provider: {type: postern, cluster: start n1}}
runtime: {rollbacks: {strategy: always}}
`)
	j, err := Execute(ctx, Config{Experiment: e, Cluster: l, Watch: func(_ Phase, r *Run, ended bool) {
		if r.Name() == "sleep" && !ended {
			time.AfterFunc(10*time.Millisecond, stop)
		}
	}})
	if err != nil || j.Status != Interrupted || !slices.Equal(l.did, []string{"link n1 n2 cut for 0s", "start n1", "end"}) {
		t.Errorf("%v, %v, did %v", j.Status, err, l.did)
	}
}

func TestCleanUpBeginsAfterTheLastCheck(t *testing.T) {
	const (
		action = "{type: action, name: a, provider: {type: postern, fault: dns all down}}"
		check  = "{type: probe, name: b, tolerance: [0, 5], provider: {type: postern, errors: edges}}"
		inject = "dns all down for 0s"
	)
	expand := strings.NewReplacer("A", action, "C", check, "B", "{background: true, "+check[1:], "H", "{title: h, probes: ["+check+"]}")
	for steps, want := range map[string][]string{
		"method: [A, C, A]":                             {inject, "clean", inject, "end"},
		"method: [A, C]":                                {inject, "end"},
		"method: [A, C]\nrollbacks: [A]":                {inject, "clean", inject, "end"},
		"method: [A, B, A]":                             {inject, inject, "end"},
		"method: [A, C, A]\nsteady-state-hypothesis: H": {inject, inject, "end"},
	} {
		e, problems := experiment.Parse([]byte("title: t\n" + expand.Replace(steps)))
		cluster := &lab{}
		cfg := Config{Experiment: e, Cluster: cluster, Observer: cluster, BeginCleanUp: func(context.Context) { cluster.note("clean") }}
		if _, err := Execute(t.Context(), cfg); err != nil || !slices.Equal(cluster.did, want) {
			t.Errorf("%s: got %q, %v and %v, want %q", steps, cluster.did, problems, err, want)
		}
	}
}
