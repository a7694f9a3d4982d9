package verdict

import "testing"

// The evidence claims only what the checks saw, and names every probe that missed a fault or judged nothing.
func TestCoverage(t *testing.T) {
	const (
		under    = "observed: The method's faults take effect, and a check holds under them"
		some     = "observed: The method's faults take effect, and a check holds under some of them"
		later    = "observed: The method's faults take effect, and a later check holds"
		survives = "observed: The method's faults take effect, and none of your programs exits with an error"
		missed   = ` | scope: The probe "front" did not run while the step "timed" was in effect.`
		advised  = missed + " To check during a fault, use the strategy continuously."
		onlyExit = ` | scope: Only the exit status of the program "shop" was checked.`
		exit22   = `scope: The probe "smoke" has no tolerance, so nothing judged its result: exit code 22.`
	)
	smoke := shell("probe", "smoke", "exit 22")
	fetch := shell("probe", "fetch", "echo secret").with("setting: id")
	in := func(period string) step { return gauge("rate", "errors: nodes, period: "+period).tolerating("[0, 5]") }
	checkStories(t, map[string]story{
		"a check under the fault":     {hypothesis: steps{front}, method: steps{lasting}, says: under, omits: "scope"},
		"a check after the fault":     {more: daemon, hypothesis: steps{front}, method: steps{timed}, says: later + advised},
		"a check under one of two":    {hypothesis: steps{front}, method: steps{timed, lasting}, says: some + advised},
		"a step after the fault":      {method: steps{timed, front}, says: later + missed + "\n"},
		"a rollback after the fault":  {more: daemon, method: steps{timed}, rollbacks: steps{front}, says: later + missed + "\n"},
		"an action after the fault":   {more: daemon, method: steps{timed, deploy.tolerating("0")}, says: later, omits: "scope"},
		"a deviation after the fault": {method: steps{timed, get("a", 500, "").tolerating("200")}, code: 1, omits: "scope"},
		"a measurement afterwards":    {method: steps{timed, rate}, says: under, omits: "scope"},
		"a measurement in between":    {method: steps{timed, rate, lasting}, says: some + " | scope: The probe"},
		"an association afterwards":   {method: steps{timed, gauge("a", "association: ns1").tolerating("[0, 200000]")}, says: later},
		"the period of each fault":    {method: steps{timed, lasting, in("during")}, says: under},
		"the period of one fault":     {method: steps{timed, lasting, in("during timed")}, says: some, omits: "scope"},
		"the period after a fault":    {method: steps{timed, in("after")}, says: later + ` | failed after the step "timed"`},
		"a question": {
			method: steps{timed}, cfg: Config{IsAnswered: true}, says: "the run measures that effect", omits: "holds | guarantees",
		},
		"a script as the fault": {method: steps{deploy, front}, says: "actions run, and a later check holds"},
		"only a guarantee": {
			method: steps{timed}, guarantees: oneHeld, says: "a guarantee holds under | observed: The guarantees",
		},
		"a guarantee and a check": {method: steps{lasting, front}, guarantees: oneHeld, says: under},
		"an idle guarantee": {
			method: steps{lasting, front}, guarantees: oneIdle, says: "these guarantees: 2", omits: "1 guarantee",
		},
		"only a program":         {more: daemon, method: steps{lasting}, says: survives + onlyExit + " | did not exit with an error"},
		"a program and a script": {more: daemon, method: steps{deploy}, says: "actions run, and none of your programs"},
		"a program and a value":  {more: daemon, method: steps{fetch, lasting}, says: "it passed on" + onlyExit, omits: "secret"},
		"a program and a judged value": {
			more: daemon, method: steps{fetch.tolerating("0"), lasting}, code: 2, says: "ran before them",
		},
		"a program and an early probe": {
			more: daemon, method: steps{front, lasting}, code: 2, says: "ran before the step | move the probe",
		},
		"a program and a dry probe": {
			more: daemon, method: steps{lasting, front.dry()}, code: 2, says: `"front" is dry. | is dry, so it`,
		},
		"a program and an unjudged rate": {
			more: daemon, method: steps{lasting, gauge("a", "errors: nodes")}, code: 2,
			says: "nothing judged its result: 0 % of the 100 requests to nodes failed | add a tolerance to a probe",
		},
		"a program and an unjudged failure": {more: daemon, method: steps{lasting, smoke}, code: 2, says: exit22},
		"an unjudged failure":               {hypothesis: steps{front}, method: steps{lasting, smoke}, code: 2, says: exit22},
		"an unjudged failure and a rollback": {
			hypothesis: steps{front}, method: steps{smoke}, rollbacks: steps{deploy}, code: 2, says: "has no tolerance",
		},
		"an unjudged status": {
			hypothesis: steps{front}, method: steps{lasting, get("a", 404, "")}, code: 2, says: "its result: status 404.",
		},
		"an unjudged response": {
			hypothesis: steps{front}, method: steps{lasting, get("a", 200, "")}, says: "its result: status 200.",
		},
		"an unjudged success": {
			hypothesis: steps{front}, method: steps{lasting, shell("probe", "a", "echo secret")},
			says: "result: exit code 0.", omits: "secret",
		},
		"an expected failure": {method: steps{lasting, smoke.tolerating("22"), deploy.dry()}, says: under, omits: "scope"},
		"a dry hypothesis": {
			more: daemon, hypothesis: steps{front.dry()}, method: steps{lasting}, code: 2, says: "is dry, so it checked",
		},
	})
}
