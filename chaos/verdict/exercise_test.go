package verdict

import "testing"

// A run has tested nothing unless each fault hit something and lasted a second. The package's comment lists the exceptions.
func TestFaultsMustTakeEffect(t *testing.T) {
	cutFor := func(d string) step { return inject("cut", "fault: links edge1 nodes cut, for: "+d) }
	placebo := inject("zero", "fault: 'disk n1 slow ${d}'").pausing(0, 2)
	checkStories(t, map[string]story{
		"a fault that hit": {
			hypothesis: steps{front}, method: steps{timed}, says: "Held (Held) | observed: The hypothesis", omits: "warning",
		},
		"a fault that missed": {hypothesis: steps{front}, method: steps{timed}, missed: true, code: 2, says: "Inconclusive | hit nothing"},
		"a missed fault in the evidence": {
			hypothesis: steps{front}, method: steps{lasting}, missed: true, code: 2,
			says: `missing: The method's faults | scope: The hypothesis "h" was not exercised`,
		},
		"a drawn fault may miss":       {method: steps{timed}, missed: true, guarantees: oneHeld, cfg: Config{Drawn: true}},
		"a kill needs no duration":     {hypothesis: steps{front}, method: steps{kill}},
		"a transfer needs no duration": {hypothesis: steps{rate}, method: steps{inject("move", "cluster: transfer n2"), rate}},
		"a fault without a pause":      {method: steps{cut, front}, code: 2, says: "it lasted 0.0 s"},
		"a fault of half a second": {
			method: steps{cutFor("500ms").pausing(0, 0.6), front}, code: 2, says: "asks for only 500ms",
		},
		"a long fault that is ended": {
			hypothesis: steps{front}, method: steps{cutFor("9s")}, code: 2, says: "(Not done) | after: 9",
		},
		"a long fault that is ended, and a step": {method: steps{cutFor("9s"), front}, code: 2, says: "(Not tested) | it lasted 0.0 s"},
		"most of a long fault": {
			hypothesis: steps{front}, method: steps{cutFor("9s").pausing(0, 7)}, says: "warning | instead of 9s",
		},
		"a third of a short fault": {
			hypothesis: steps{front}, method: steps{cutFor("1.2s").pausing(0, 0.4)}, code: 2, says: "of 1.2s",
		},
		"a fault until the end": {method: steps{lasting, front}, omits: "warning"},
		"a brief fault of requests": {
			method: steps{refuse, front}, says: `"front" succeeded despite | warning: In the step "refuse"`,
		},
		"a brief fault of requests that misses":  {method: steps{refuse, front}, missed: true, code: 2, says: "it lasted 0.0 s"},
		"a brief fault that only the load meets": {hypothesis: steps{rate}, method: steps{refuse}, code: 2, says: "it lasted 0.0 s"},
		"a brief fault without a judging probe": {
			method: steps{refuse, deploy}, guarantees: oneHeld, code: 2, says: "at least a second",
		},
		"a fault in the rollbacks": {
			hypothesis: steps{front}, method: steps{front}, rollbacks: steps{cut}, code: 2, says: "move it from",
		},
		"a script in the rollbacks": {hypothesis: steps{front}, method: steps{front}, rollbacks: steps{deploy}, says: "(Held)"},
		"a script in the rollbacks is no stand-in": {
			hypothesis: steps{front}, method: steps{deploy.dry()}, rollbacks: steps{deploy}, code: 2, says: "nothing was broken",
		},
		"a dry fault and a script": {
			hypothesis: steps{front}, method: steps{kill.dry(), deploy}, code: 2, says: "nothing was broken",
		},
		"a dry fault, a script and a step": {method: steps{kill.dry(), deploy, front}, code: 2, says: "its faults are all dry"},
		"a measurement is no fault":        {hypothesis: steps{front}, method: steps{rate, deploy}},
		"no drawn fault is injected": {
			method: steps{shell("action", "a", "false")}, cfg: Config{Drawn: true}, code: 2, says: "none of its",
		},
		"the strength zero": {method: steps{placebo, front}, more: "configuration: {d: 0ms}", code: 2, says: "strength zero"},
		"the control of a series": {
			method: steps{placebo, front}, more: "configuration: {d: 0ms}", cfg: Config{IsControl: true}, says: "only a control",
		},
		"a control's other fault": {
			method: steps{timed, front}, missed: true, cfg: Config{IsControl: true}, code: 2, says: "hit nothing",
		},
		"an association is a change": {
			hypothesis: steps{gauge("name", "association: ns1").tolerating("[0, 200000]")}, says: "(Held) | resolved after 3m0s",
		},
		"no action": {hypothesis: steps{rate}, guarantees: oneIdle, says: "Nothing was tested | has no action | exercised 1 guarantee"},
		"no check":  {method: steps{shell("probe", "look", "true")}, says: "This run checked nothing"},
	})
}

// A guarantee, a probe or one of the user's programs must have been exposed to each fault.
func TestChecksMustMeetFaults(t *testing.T) {
	client := shell("probe", "client", "true").background()
	restart := inject("restart", "program: restart shop").pausing(1, 1)
	checkStories(t, map[string]story{
		"nothing checks the fault": {
			method: steps{timed}, guarantees: oneIdle, code: 2, says: "add a hypothesis | missing: The method's",
		},
		"a question": {method: steps{timed}, cfg: Config{IsAnswered: true}, says: "Measured (Held) | had its effect"},
		"a question without a fault": {
			method: steps{kill.dry(), front}, cfg: Config{IsAnswered: true}, code: 2, says: "all dry",
		},
		"a failed question": {
			method: steps{timed, gauge("g", "guarantee: 3")}, cfg: Config{IsAnswered: true}, code: 1, omits: "Measured",
		},
		"an action's own result": {
			method: steps{deploy.tolerating("0")}, code: 2, says: "nothing checked the effect",
		},
		"a deviation is enough":    {method: steps{refuse, get("a", 500, "").tolerating("200")}, code: 1, omits: "missing"},
		"a hasty measurement":      {method: steps{refuse, front, rate}, code: 2, says: `"rate" tested nothing`},
		"a hasty deviation":        {method: steps{kill, gauge("a", "errors: nodes").tolerating("[1, 2]")}, code: 1, omits: "missing"},
		"a hasty hypothesis":       {hypothesis: steps{rate}, method: steps{kill}, code: 2, says: "right after the step"},
		"a patient hypothesis":     {hypothesis: steps{rate}, method: steps{kill.pausing(0, 1)}},
		"a period waits by itself": {method: steps{kill, gauge("a", "errors: nodes, period: during").tolerating("[0, 5]")}},
		"a guarantee needs no wait": {
			method: steps{kill, gauge("g", "guarantee: 2")}, guarantees: oneHeld, says: "g is held: fresh reads",
		},
		"an association needs no wait": {method: steps{kill, gauge("a", "association: ns1").tolerating("[0, 200000]")}},
		"a measurement before":         {hypothesis: steps{front}, method: steps{rate, kill, gauge("a", "errors: nodes")}},
		"a frequent check":             {hypothesis: steps{front}, method: steps{timed}, checkedAt: []float64{2}, omits: "warning | scope"},
		"a rare check": {
			hypothesis: steps{front}, method: steps{timed}, checkedAt: []float64{0, 4}, code: 2, says: "never ran",
		},
		"a rare measurement": {hypothesis: steps{rate}, method: steps{timed}, checkedAt: []float64{0}},
		"a rare check of a script": {
			hypothesis: steps{front}, method: steps{deploy}, checkedAt: []float64{0}, says: "warning: The continuous",
		},
		"two checks of a script": {hypothesis: steps{front}, method: steps{deploy}, checkedAt: []float64{0, 1}, omits: "warning"},
		"a program's restart":    {more: daemon, hypothesis: steps{front}, method: steps{restart}, checkedAt: []float64{0}},
		"a node's restart": {
			hypothesis: steps{front}, method: steps{inject("a", "cluster: restart n1").pausing(1, 1)}, checkedAt: []float64{0},
			code: 2, says: "never ran in",
		},
		"a program that exits early": {
			more: quitter, hypothesis: steps{script}, method: steps{timed}, spans: ran("shop", 0, 1.5), code: 2,
			says: `the program "shop" exited | a program exited too early`,
		},
		"a program that meets the fault":  {more: quitter, method: steps{timed, script}, spans: ran("shop", 0, 2.5)},
		"a program that is started again": {more: quitter, method: steps{script, restart, script}, spans: ran("shop", 0, 0.5)},
		"a program that misses a script": {
			more: quitter, method: steps{deploy.pausing(1, 0)}, spans: ran("shop", 0, 0.5), code: 2, says: "keep it running",
		},
		"a hypothesis and a program that misses a script": {
			more: quitter, hypothesis: steps{script}, method: steps{deploy.pausing(1, 0)}, spans: ran("shop", 0, 0.5),
			code: 2, says: "keep it running",
		},
		"a background step that ends early": {
			hypothesis: steps{front}, method: steps{client, timed}, code: 2, says: `"client" tested nothing | step finished too early`,
		},
		"a background step in the fault":       {hypothesis: steps{front}, method: steps{client, timed}, spans: ran("client", 0, 2)},
		"a background step without a fault":    {hypothesis: steps{front}, method: steps{client, deploy}},
		"background steps that are no clients": {hypothesis: steps{front}, method: steps{client.dry(), rate.background(), timed}},
	})
}
