package verdict

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/test/optional"
)

// hitting is a cluster in which every fault has the same number of hits.
type hitting struct {
	quiet
	hits int64
}

func (h hitting) InjectFault(_ context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	injection := &runner.Injection{Fault: f, Began: time.Now()}
	if lasts == 0 {
		lasts = time.Hour
	}
	injection.RecordEnd(injection.Began.Add(lasts), h.hits)
	return injection, nil
}

// A run passes only if the user's own checks and programs were exposed to a fault that hit something.
func TestExposure(t *testing.T) {
	optional.Tool(t, "sh")
	const (
		succeeds   = "tolerance: 0, provider: {type: process, path: 'true'}}"
		hypothesis = "steady-state-hypothesis: {title: h, probes: [{type: probe, name: front, " + succeeds + "]}\n"
		cut        = "{type: action, name: cut, pauses: {before: 0.5, after: 1.1}, provider: {type: postern, fault: links edge1 nodes cut, for: 1s}}"
		refuse     = "{type: action, name: refuse, provider: {type: postern, fault: 'backend 127.0.0.1:9 refuse'}}"
		outage     = "{type: action, name: lose, pauses: {after: 1.1}, provider: {type: postern, fault: endpoint vpce-1 down}}"
		order      = "{type: probe, name: order, " + succeeds
		// exited waits until the program that program("touch FILE") starts has done its work.
		exited = "{type: probe, name: wait, provider: {type: process, path: sh, arguments: [-c, 'until [ -e FILE ]; do sleep 0.01; done']}}"
	)
	method := func(steps ...string) string { return "method: [" + strings.Join(steps, ", ") + "]\n" }
	program := func(script string) string {
		return "extensions: [{name: postern, programs: [{name: shop, path: sh, arguments: [-c, '" + script + "']}]}]\n"
	}
	every := func(seconds string) string {
		return "runtime: {hypothesis: {strategy: continuously, frequency: " + seconds + "}}\n"
	}
	for name, c := range map[string]struct {
		text string
		hits int64
		code int
		says string
	}{
		"a fault that hit":          {hypothesis + method(cut), 1, 0, `"h" held`},
		"a fault that missed":       {hypothesis + method(cut), 0, 2, "hit nothing"},
		"an outage that hit":        {hypothesis + method(outage), 1, 0, `"h" held`},
		"an outage that missed":     {hypothesis + method(outage), 0, 2, "hit nothing"},
		"nothing checks the fault":  {method(cut), 1, 2, "nothing checked the effect"},
		"a short fault and a probe": {method(refuse, order), 1, 0, `"order" succeeded despite`},
		"a short fault that missed": {method(refuse, order), 0, 2, `"refuse" tested nothing`},
		"a fault in the rollbacks":  {hypothesis + method(order) + "rollbacks: [" + refuse + "]", 0, 2, "move it from the rollbacks"},
		"a hasty measurement": {
			method(refuse, order, "{type: probe, name: rate, tolerance: [0, 50], provider: {type: postern, errors: edges}}"),
			1, 2, `"rate" tested nothing`,
		},
		"a frequent check":           {hypothesis + every("0.05") + method(cut), 1, 0, `"h" held`},
		"a rare check":               {hypothesis + every("60") + method(exited, cut) + program("touch FILE; exec sleep 60"), 1, 2, `"front" never ran`},
		"a program that keeps going": {program("exec sleep 60") + method(cut), 1, 0, `"shop" did not exit with an error`},
		"a program that exits":       {hypothesis + program("touch FILE") + method(exited, cut), 1, 2, `the program "shop" exited`},
		"a background step that ends": {
			hypothesis + method("{type: probe, name: client, background: true, provider: {type: process, path: touch, arguments: [FILE]}}", exited, cut),
			1, 2, `"client" tested nothing`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && strings.Contains(c.text, "after: 1.1") {
				t.Skip("the fault takes real time")
			}
			e, mistakes := experiment.Parse([]byte("title: t\n" + strings.ReplaceAll(c.text, "FILE", t.TempDir()+"/file")))
			if len(mistakes) > 0 {
				t.Fatalf("parsing found the errors %v, want none", mistakes)
			}
			j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: hitting{hits: c.hits}, Observer: quiet{}})
			if err != nil {
				t.Fatal(err)
			}
			if o := ComputeOutcome(e, j, nil, Config{}); o.ExitCode != c.code || !strings.Contains(o.Sentence, c.says) {
				t.Errorf("exit code %d, %s: %s", o.ExitCode, o.Headline, o.Sentence)
			}
		})
	}
}

// The result does not doubt that a fault took effect if a check has deviated under the fault.
func TestDeviationLeavesNothingMissing(t *testing.T) {
	optional.Tool(t, "false")
	e, problems := experiment.Parse([]byte(`title: t
method:
- {type: action, name: refuse, provider: {type: postern, fault: 'backend 127.0.0.1:9 refuse'}}
- {type: probe, name: order, tolerance: 0, provider: {type: process, path: 'false'}}`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: hitting{hits: 1}, Observer: quiet{}})
	if err != nil {
		t.Fatal(err)
	}
	requirements := ComputeOutcome(e, j, nil, Config{}).Evidence.Requirements
	if len(requirements) != 1 || requirements[0].Status != evidence.Failed {
		t.Errorf("got the requirements %v, want only a failed one", requirements)
	}
}
