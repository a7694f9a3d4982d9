package verdict

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/test/poll"
)

// step is an activity in YAML's flow style, without its braces.
type step string

type steps []step

func inject(name, fields string) step {
	return step("type: action, name: " + name + ", provider: {type: postern, " + fields + "}")
}

func gauge(name, fields string) step {
	return step("type: probe, name: " + name + ", provider: {type: postern, " + fields + "}")
}

func shell(kind, name, script string) step {
	return step("type: " + kind + ", name: " + name + ", provider: {type: process, path: sh, arguments: [-c, '" + script + "']}")
}

// get is a probe that gets a status. Its responses have the given bodies in turn, which are separated by spaces.
func get(name string, status int, bodies string) step {
	const format = "type: probe, name: %s, provider: {type: http, url: 'URL/%d/%s'}"
	return step(fmt.Sprintf(format, name, status, strings.ReplaceAll(bodies, " ", "/")))
}

func (s step) with(fields string) step     { return s + step(", "+fields) }
func (s step) tolerating(text string) step { return s.with("tolerance: " + text) }
func (s step) dry() step                   { return s.with("dry: true") }
func (s step) background() step            { return s.with("background: true") }
func (s step) pausing(before, after float64) step {
	return s.with(fmt.Sprintf("pauses: {before: %g, after: %g}", before, after))
}

func (all steps) String() string {
	var list []string
	for _, s := range all {
		list = append(list, "{"+string(s)+"}")
	}
	return "[" + strings.Join(list, ", ") + "]"
}

func second(s float64) time.Time { return epoch.Add(time.Duration(s * float64(time.Second))) }

func between(from, to float64) usertraffic.Period {
	return usertraffic.Period{From: second(from), To: second(to)}
}

// A story is an experiment, what happened in its run, and the outcome that the manual promises. Time passes only in pauses.
type story struct {
	hypothesis, method, rollbacks steps
	// more is the rest of the experiment.
	more string
	// spans replaces the times of the steps and programs with these names.
	spans map[string]usertraffic.Period
	// checkedAt lists the seconds at which the hypothesis was also checked during the method.
	checkedAt []float64
	// missed is true if the faults hit nothing.
	missed bool
	// errorsDuring is the percentage of the requests that fail during a fault, and latency is the time of every request.
	errorsDuring int
	latency      time.Duration
	guarantees   []check.Verdict
	cfg          Config

	code int
	// says and omits list texts that the outcome must have and must lack, separated by " | ".
	says, omits string
}

const (
	// daemon runs throughout the experiment, and quitter exits by itself with code 0.
	daemon  = "extensions: [{name: postern, programs: [{name: shop, path: sleep, arguments: [60]}]}]"
	quitter = "extensions: [{name: postern, programs: [{name: shop, path: 'true'}]}]"
)

func checkStories(t *testing.T, stories map[string]story) {
	t.Helper()
	for name, s := range stories {
		t.Run(name, func(t *testing.T) {
			var e *experiment.Experiment
			var j *runner.Journal
			poll.Until(t, "a run in which the program exits before it is stopped", func() bool {
				e, j = s.execute(t)
				// On a busy machine, the program can exit again before the step that has restarted it returns.
				outlastsProgram := func(r *runner.Run) bool {
					return r.Name() == "restart" && time.Time(r.End).After(time.Time(j.Programs[len(j.Programs)-1].End))
				}
				return s.more != quitter || j.Programs[0].IsCleanProgramExit() && !slices.ContainsFunc(j.Run, outlastsProgram)
			})
			s.applyTimes(e, j)
			got := ComputeOutcome(e, j, s.guarantees, s.cfg)
			text := render(got)
			if got.ExitCode != s.code {
				t.Errorf("got the exit code %d, want %d", got.ExitCode, s.code)
			}
			// Every doubt and every missing observation has this code, so the code alone does not show which rule has acted.
			if s.code == 2 && s.says == "" {
				t.Errorf("an inconclusive story must say its reason: %s", got.Sentence)
			}
			for want := range strings.SplitSeq(s.says, " | ") {
				if !strings.Contains(text, want) {
					t.Errorf("the outcome lacks %q", want)
				}
			}
			for unwanted := range strings.SplitSeq(s.omits, " | ") {
				if unwanted != "" && strings.Contains(text, unwanted) {
					t.Errorf("the outcome has %q", unwanted)
				}
			}
			t.Log(text)
		})
	}
}

func (s story) execute(t *testing.T) (*experiment.Experiment, *runner.Journal) {
	t.Helper()
	var served atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parts := strings.Split(r.URL.Path[1:], "/")
		status, _ := strconv.Atoi(parts[0])
		w.WriteHeader(status)
		fmt.Fprint(w, parts[min(int(served.Add(1)), len(parts)-1)])
	}))
	defer server.Close()
	text := fmt.Sprintf("title: t\nmethod: %v\nrollbacks: %v\n%s\n", s.method, s.rollbacks, s.more)
	if s.hypothesis != nil {
		text += fmt.Sprintf("steady-state-hypothesis: {title: h, probes: %v}", s.hypothesis)
	}
	e, problems := experiment.Parse([]byte(strings.ReplaceAll(text, "URL", server.URL)))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	cluster := storyCluster{healthy: healthy{clock: &fastClock{}}, story: s}
	measures := &measure.Set{Epoch: epoch}
	for at := int64(0); at < 20e6; at += 1e5 {
		measures.Add(history.Line{
			Kind: history.UserRequest, Target: "edge1", Outcome: history.OK, Status: 200, Call: at, Return: at + 1000,
		})
	}
	j, err := runner.Execute(t.Context(), runner.Config{
		Experiment: e, Cluster: cluster, Observer: cluster, Measures: measures, Sched: cluster.clock,
		Associate: func(context.Context) (map[string]measure.Arrival, error) {
			return map[string]measure.Arrival{"ns1": {Delay: 3 * time.Minute}}, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return e, j
}

// applyTimes adds what would have happened concurrently in a real run.
func (s story) applyTimes(e *experiment.Experiment, j *runner.Journal) {
	for _, r := range slices.Concat(j.Run, j.Programs[:min(len(j.Programs), 1)]) {
		if span, found := s.spans[r.Name()]; found {
			r.Start = runner.Time(span.From)
			r.End = runner.Time(span.To)
		}
	}
	// The journal lists the steps as they finish.
	slices.SortStableFunc(j.Run, func(a, b *runner.Run) int { return time.Time(a.End).Compare(time.Time(b.End)) })
	for _, at := range s.checkedAt {
		e.Runtime.Hypothesis = experiment.Continuously
		probe := *j.SteadyStates.After.Probes[0]
		probe.Start = runner.Time(second(at))
		probe.End = probe.Start
		j.SteadyStates.During = append(j.SteadyStates.During,
			&runner.HypothesisCheck{Met: *probe.ToleranceMet, Probes: []*runner.Run{&probe}})
	}
}

type storyCluster struct {
	healthy
	story story
}

func (c storyCluster) InjectFault(ctx context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	injection, err := c.healthy.InjectFault(ctx, f, lasts)
	if c.story.missed {
		injection.RecordEnd(injection.Began.Add(cmp.Or(lasts, time.Hour)), 0)
	}
	return injection, err
}

func (c storyCluster) CallStats(_ string, w calls.Window) (stats calls.Stats) {
	for i := range 100 {
		line := history.Line{Outcome: history.OK, Return: c.story.latency.Microseconds()}
		if w.IsFaulty && i < c.story.errorsDuring {
			line.Outcome = history.Failed
		}
		stats.Add(line)
	}
	return stats
}

// render returns all that an outcome tells the user, with a label at the start of each line.
func render(o Outcome) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s (%s): %s\n", o.Verdict(), o.Headline, o.Sentence)
	for _, r := range o.Evidence.Requirements {
		fmt.Fprintf(&b, "%v: %s. %s\n", r.Status, r.Text, r.Detail)
	}
	for label, lines := range map[string][]string{
		"warning": o.Warnings, "doubt": o.Evidence.OpenDoubts(), "scope": o.Evidence.Scope, "not covered": o.Evidence.NotCovered,
	} {
		for _, line := range lines {
			fmt.Fprintf(&b, "%s: %s\n", label, line)
		}
	}
	for _, p := range o.Probes {
		fmt.Fprintf(&b, "%s is %s: %s\n", p.Name, p.Result, p.Observed)
		if p.Value != nil {
			fmt.Fprintf(&b, "%s = %g\n", p.Name, *p.Value)
		}
		if p.Spread != nil {
			fmt.Fprintf(&b, "%g to %g, calm %g, a fall may be worse: %t\n",
				p.Spread.Lowest, p.Spread.Highest, p.Spread.Calm, p.MayFallBeWorse)
		}
	}
	return b.String()
}

// These steps occur in many stories. The fault timed lasts from second 1 to second 3, and lasting from second 1 to the end.
var (
	cut     = inject("cut", "fault: links edge1 nodes cut")
	refuse  = inject("refuse", "fault: 'backend b:80 refuse'")
	timed   = inject("timed", "fault: 'backend b:80 refuse', for: 2s").pausing(1, 4)
	lasting = inject("lasting", "fault: 'backend b:80 refuse'").pausing(1, 4)
	kill    = inject("kill", "cluster: kill n1")
	deploy  = shell("action", "deploy", "true")
	front   = get("front", http.StatusOK, "secret").tolerating("200")
	script  = shell("probe", "script", "echo secret").tolerating("0")
	rate    = gauge("rate", "errors: nodes").tolerating("[0, 5]")
	own     = gauge("own", "errors: own").tolerating("[0, 5]")

	oneHeld = []check.Verdict{{Guarantee: 2, Title: "fresh reads", Result: check.Held}}
	oneIdle = []check.Verdict{{Guarantee: 2, Result: check.NotExercised}}
)

func ran(name string, from, to float64) map[string]usertraffic.Period {
	return map[string]usertraffic.Period{name: between(from, to)}
}
