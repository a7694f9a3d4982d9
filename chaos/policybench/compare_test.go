package policybench

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/evidence"
)

// seriesOf returns runs with these CPU times, during which other processes used a percentage of the CPU.
func seriesOf(elsewhere float64, cpu ...float64) *series {
	s := &series{processors: 1}
	for _, ns := range cpu {
		s.runs = append(s.runs, Run{CPU: ns, Elsewhere: elsewhere, Decisions: 1000})
	}
	return s
}

func TestLimits(t *testing.T) {
	steady := seriesOf(0, 100, 101, 99, 100, 102, 98)
	slower := seriesOf(0, 110, 111, 109, 110, 112, 108)
	noisy := seriesOf(0, 60, 70, 100, 100, 150, 190)
	busy := seriesOf(50, 200, 201, 199, 200, 202, 198)
	for _, c := range []struct {
		name     string
		old, now *series
		slowdown *float64
		time     *time.Duration
		// want is the exit code.
		want int
	}{
		{name: "no limit", old: steady, now: busy},
		{name: "below the limit", old: steady, now: slower, slowdown: new(20.0)},
		{name: "faster", old: slower, now: steady, slowdown: new(0.0)},
		{name: "above the limit", old: steady, now: slower, slowdown: new(5.0), want: 1},
		{name: "a limit of zero", old: steady, now: slower, slowdown: new(0.0), want: 1},
		{name: "at the limit", old: steady, now: slower, slowdown: new(10.0), want: 2},
		{name: "noisy new runs", old: steady, now: noisy, slowdown: new(20.0), want: 2},
		{name: "noisy old runs", old: noisy, now: steady, slowdown: new(20.0), want: 2},
		{name: "busy baseline", old: busy, now: slower, slowdown: new(20.0), want: 2},
		{name: "no CPU time", old: steady, now: seriesOf(0, 0, 0, 0, 0, 0, 0), time: new(time.Second), want: 2},
		{name: "fast enough", old: steady, now: slower, time: new(112 * time.Nanosecond)},
		{name: "only the median is fast enough", old: steady, now: noisy, time: new(120 * time.Nanosecond), want: 2},
		{
			name: "one of two limits is exceeded", old: steady, now: slower,
			slowdown: new(20.0), time: new(100 * time.Nanosecond), want: 1,
		},
	} {
		// A second workload that is within every limit must not hide the verdict on the first.
		subjects := []*subject{
			{name: "first", series: []*series{c.now}},
			{name: "second", series: []*series{seriesOf(0, 1, 1, 1, 1, 1, 1)}},
		}
		baseline := &savedRuns{series: map[string]*series{"BenchmarkDecide/first-1": c.old, "BenchmarkDecide/second-1": steady}}
		baseline.setup = map[string]string{methodKey: currentMethod}
		config := Config{MaxSlowdown: c.slowdown, MaxTime: c.time}
		result := config.compare(subjects, baseline, evidence.Result{}).Evidence
		if got := result.Status().ExitCode(); got != c.want {
			t.Errorf("%s: got exit code %d, want %d: %s", c.name, got, c.want, result.Summary())
		}
	}
}

// The order of the policies matters only beside --max-slowdown.
func TestEveryPolicyIsJudged(t *testing.T) {
	policyOf := func(name string, ns float64) *subject {
		runs := seriesOf(0, ns, ns, ns, ns, ns, ns)
		runs.members = []int{0}
		return &subject{facts: Summary{Policy: name}, decided: []Class{Allowed}, series: []*series{runs}}
	}
	slow := policyOf("slow.json", 200)
	fast := policyOf("fast.json", 50)
	for _, c := range []struct {
		subjects []*subject
		slowdown *float64
		want     evidence.Status
	}{
		{[]*subject{slow, fast}, nil, evidence.Failed},
		{[]*subject{fast, slow}, nil, evidence.Failed},
		{[]*subject{fast, fast}, nil, evidence.Observed},
		{[]*subject{slow, fast}, new(10.0), evidence.Observed},
	} {
		config := Config{Policies: make([]*Policy, 2), MaxSlowdown: c.slowdown, MaxTime: new(100 * time.Nanosecond)}
		result := config.compare(c.subjects, nil, evidence.Result{}).Evidence
		isCalledBaseline := strings.Contains(strings.Join(result.Scope, " "), "slow.json is only the baseline")
		if result.Status() != c.want || isCalledBaseline != (c.slowdown != nil) {
			t.Errorf("%s first: got %s with the scope %q", c.subjects[0].facts.Policy, result.Summary(), result.Scope)
		}
	}
}

func TestBaselineMustMatch(t *testing.T) {
	six := seriesOf(0, 100, 100, 100, 100, 100, 100)
	subjects := []*subject{{name: "W1", series: []*series{six}}, {name: "W2", series: []*series{six}}}
	setup := map[string]string{"goos": "linux", "goarch": "amd64", "cpu": "fast", workloadKey: "abc", methodKey: currentMethod}
	good := formatRuns(setup, subjects)
	edit := func(old, new string) string { return strings.ReplaceAll(good, old, new) }
	for _, c := range []struct{ name, text, want string }{
		{"the same", good, ""},
		{"two files", good + good, ""},
		{"Windows line ends", edit("\n", "\r\n"), ""},
		{"empty", "", "contains no saved runs"},
		{"JSON", `{"statements":2}`, "contains no saved runs"},
		{"a missing workload", formatRuns(setup, subjects[:1]), "has no runs of BenchmarkDecide/W2-1"},
		{"an extra workload", good + edit("W2", "W9"), "has runs of BenchmarkDecide/W9-1"},
		{"other cores", edit("-1\t", "-2\t"), "has no runs of BenchmarkDecide/W1-1"},
		{"too few runs", good[:strings.LastIndex(good, "Benchmark")], "has 5 runs of BenchmarkDecide/W2-1"},
		{"a cut line", good[:len(good)-8], "the run lacks"},
		{"other requests", edit("abc", "def"), "other requests"},
		{"mixed requests", edit("abc", "def") + good, "mixes runs whose workload differs"},
		{"the first method", edit("method: "+currentMethod+"\n", ""), ""},
		{"mixed methods", good + edit("method: "+currentMethod+"\n", ""), "mixes runs whose method differs"},
		{"another machine", edit("fast", "slow"), `with cpu "slow"`},
		{"infinite times", edit("100.000", "Inf"), "not a valid measurement"},
		{"no times", edit("100.000", "0"), "the run lacks"},
	} {
		b := &Benchmark{config: Config{MaxSlowdown: new(10.0), Logf: t.Logf}, setup: setup, subjects: subjects}
		err := b.SetBaseline("old.txt", c.text)
		switch {
		case c.want == "" && err != nil, c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		case err == nil && median(b.baseline.series["BenchmarkDecide/W2-1"].each(cpuOf)) != 100:
			t.Errorf("%s: read %+v", c.name, b.baseline.series["BenchmarkDecide/W2-1"].runs)
		}
	}
}
