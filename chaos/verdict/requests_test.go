package verdict

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/requestclass"
)

type coverage = usertraffic.Coverage

// seeing completes a coverage with a client that sends from the start until the given second.
func seeing(until time.Duration, seen coverage) Config {
	seen.Flows = []usertraffic.Flow{{Name: "from vpc-1", Busy: requests(0, until)}}
	seen.Requests = len(seen.Flows[0].Busy)
	return Config{Traffic: &seen}
}

func failedAt(at float64) Config {
	return seeing(12, coverage{Errors: 1, Failures: []usertraffic.Period{between(at, at)}})
}

// If one of the user's requests fails, the run has a doubt until a probe tolerates that.
func TestFailedRequestsNeedTolerance(t *testing.T) {
	tolerant := func(fields string) steps { return steps{timed, gauge("a", fields).tolerating("[0, 900]")} }
	during := tolerant("errors: own, period: during")
	ofFirst := steps{timed, lasting, gauge("a", "errors: own, period: during timed").tolerating("[0, 5]")}
	checkStories(t, map[string]story{
		"no probe": {
			method: steps{timed, front}, cfg: failedAt(2), code: 2, says: "(Inconclusive) | --accept | No `errors` or `latency`",
		},
		"during the fault": {method: during, cfg: failedAt(2), omits: "No `errors`"},
		"a failure before the judged period": {
			method: append(steps{rate}, during...), cfg: failedAt(0.5), code: 2, says: "--accept failed-requests",
		},
		"a failure after the judged period": {
			method: during, cfg: failedAt(4.5), code: 2, says: "--accept failed-requests",
		},
		"during the named fault": {method: ofFirst, cfg: failedAt(2)},
		"during another fault": {
			method: ofFirst, cfg: failedAt(7), code: 2, says: "--accept failed-requests",
		},
		"a limit for before": {
			method: tolerant("errors: own, period: before"), cfg: failedAt(2), code: 2, says: "--accept failed-requests",
		},
		"a limit for afterwards": {method: tolerant("errors: own, period: after"), cfg: failedAt(2)},
		"a limit for one edge": {
			method: tolerant("errors: edge1"), cfg: failedAt(2), code: 2, says: "--accept failed-requests",
		},
		"a limit for the nodes": {
			method: steps{timed, rate}, cfg: failedAt(5), code: 2, says: "--accept failed-requests",
		},
		"a limit for the latency": {
			method: tolerant("latency: own p50, period: during"), cfg: failedAt(2), code: 2, says: "a fast error passes",
		},
		"a script may expect a failure": {method: steps{timed, script}, cfg: failedAt(5)},
		"a successful probe expects no failure": {
			method: steps{timed, front}, cfg: failedAt(5), code: 2, says: "--accept failed-requests",
		},
		"a client in the background expects no failure": {
			method: steps{timed, script.background()}, cfg: failedAt(5), code: 2, says: "--accept failed-requests",
		},
		"a plain action expects no failure": {
			method: steps{timed, deploy, front}, cfg: failedAt(5), code: 2, says: "--accept failed-requests",
		},
		"during the rollbacks": {method: steps{timed, front}, rollbacks: steps{deploy}, cfg: failedAt(6)},
		"during a script in the background": {
			method: steps{deploy.background(), front.pausing(5, 0)}, spans: ran("deploy", 0, 8), cfg: failedAt(2),
			code: 2, says: "--accept failed-requests",
		},
		"an empty method": {hypothesis: steps{front}, cfg: seeing(1, coverage{Redirects: 1}), says: "scope: Redirects count as successes"},
	})
}

func TestRequestsThatEdgesCannotSee(t *testing.T) {
	gap := func(edge string, from, to float64) coverage {
		return coverage{Gaps: []usertraffic.Gap{{Period: between(from, to), Edge: edge, Why: "it was down"}}}
	}
	stalled := gap("", 1, 6)
	stalled.Stalls = map[string]time.Time{"shop": second(2)}
	ofEdge := steps{timed, gauge("a", "errors: edge2").tolerating("[0, 5]")}
	client := shell("probe", "client", "true").background()
	pause := inject("pause", "program: pause shop").pausing(1, 6)
	cached := coverage{Caches: []usertraffic.CacheUse{{Cache: requestclass.DoubtAuthorizerCache, Hits: []time.Time{second(2)}}}}
	waited := func(isUnfinished bool) Config {
		return seeing(12, coverage{Slow: []usertraffic.SlowRequest{{Period: between(1, 5.1), Unfinished: isUnfinished}}})
	}
	latency := gauge("a", "latency: own p50").tolerating("[0, 9000]")
	checkStories(t, map[string]story{
		"a gap at this edge": {
			method: ofEdge, cfg: seeing(12, gap("edge2", 1, 3)), code: 2, says: "a is not checked: not measured, because",
		},
		"a gap at all edges":    {method: ofEdge, cfg: seeing(12, gap("", 1, 3)), code: 2, says: "missing: The `errors`", omits: "a = "},
		"a gap at another edge": {method: ofEdge, cfg: seeing(12, gap("edge1", 1, 3)), says: "a = 0"},
		"a probe of the first fault": {
			method: steps{timed, gauge("a", "errors: own, period: during timed").tolerating("[0, 5]"), lasting},
			cfg:    seeing(12, coverage{}),
		},
		"a gap afterwards":      {method: ofEdge, cfg: seeing(12, gap("", 6, 7))},
		"a gap without clients": {method: ofEdge, cfg: Config{Traffic: new(gap("", 1, 3))}, says: "a = 0"},
		"a probe in the gap":    {method: steps{lasting, front, rate}, cfg: seeing(12, gap("", 1, 6)), says: "rate = 0"},
		"a script before the gap": {
			method: steps{script, timed, front}, cfg: seeing(12, gap("", 1, 3)), code: 2, says: "--accept unseen-requests",
		},
		"a gap before the method": {method: steps{timed, front}, cfg: seeing(12, gap("", 0, 0.5))},
		"a deviation and a gap": {
			method: steps{timed, gauge("a", "errors: own").tolerating("[1, 2]")}, cfg: seeing(12, gap("", 1, 3)), code: 1,
			says: "a is deviated", omits: "probes see your requests",
		},
		"a silent client": {
			method: steps{lasting, rate, own}, cfg: seeing(1, coverage{}), code: 2,
			says: "own is not checked: not measured in full | rate is held",
		},
		"a stalled program": {
			more: daemon, method: steps{lasting, script}, cfg: Config{Traffic: &stalled}, code: 2, says: "--accept unseen-requests",
		},
		"a stalled background step": {
			method: steps{lasting, client, script}, cfg: Config{Traffic: &stalled}, code: 2, says: "scope: No request",
		},
		"a stalled probe": {
			method: steps{lasting, rate.background(), script}, cfg: Config{Traffic: &stalled}, omits: "scope: No req",
		},
		"a paused client": {
			more: daemon, method: steps{pause, own}, cfg: seeing(1, coverage{}), says: "was seen during the step",
		},
		"a paused client in a gap": {more: daemon, method: steps{pause, script}, cfg: seeing(1, gap("", 1, 7))},
		"two clients": {
			more: daemon, method: steps{lasting, client, own}, cfg: seeing(12, coverage{}), says: "cannot tell your",
		},
		"a fault in the rollbacks": {
			method: steps{timed, own}, rollbacks: steps{cut}, cfg: seeing(12, coverage{}), code: 2, says: "it last ran before the step",
		},
		"a script in the rollbacks": {method: steps{timed, own}, rollbacks: steps{deploy}, cfg: seeing(12, coverage{})},
		"a client outlasts the probe": {
			method: steps{deploy.background(), timed, own.pausing(0, 3)}, spans: ran("deploy", 0, 8), cfg: seeing(12, coverage{}),
		},
		"a script in the background outlasts the probe": {
			method: steps{deploy.background(), own.pausing(5, 3)}, spans: ran("deploy", 0, 8), cfg: seeing(12, coverage{}),
			code: 2, says: "after the probe last ran",
		},
		"a cache after a script": {
			method: steps{deploy.pausing(1, 4), front}, cfg: seeing(12, cached), code: 2, says: "--accept authorizer-cache",
		},
		"a cache after a script that only prepares": {method: steps{deploy, timed, front}, cfg: seeing(12, cached)},
		"a cache after a script that is a client":   {method: steps{deploy.background(), front.pausing(5, 0)}, cfg: seeing(12, cached)},
		"a cache before a program": {
			more: daemon, method: steps{pause, front}, cfg: seeing(12, cached), code: 2, says: "--accept authorizer-cache",
		},
		"a tolerated wait": {method: steps{lasting, latency}, cfg: waited(false)},
		"a wait without an end": {
			method: steps{lasting, latency}, cfg: waited(true), code: 2, says: "--accept unfinished-requests",
		},
		"an unfinished wait after a script": {
			method: steps{deploy.pausing(0, 5), front}, cfg: waited(true), code: 2, says: "unfinished-requests",
		},
	})
}

// The experiment's client reports its own requests, so gaps at the edges do not matter.
func TestClientThatReportsItself(t *testing.T) {
	const client = "extensions: [{name: postern, client: {command: [./orders], persistent: true}}]"
	reporting := func(p Program, reported Config) Config {
		p.AtEdges = cmp.Or(p.AtEdges, &coverage{Requests: 1})
		reported.Program = &p
		return reported
	}
	fine := seeing(12, coverage{Gaps: []usertraffic.Gap{{Period: between(1, 3), Why: "it was down"}}})
	exitsAt := func(at float64) Config {
		return reporting(Program{Exit: &userprogram.Exit{At: second(at), Err: errors.New("it exited")}}, fine)
	}
	elsewhere := reporting(Program{AtEdges: &coverage{}}, fine)
	refused := Program{AtEdges: &coverage{Requests: 1, Errors: 1}}
	logAt := func(at float64) userprogram.Log { return userprogram.Log{Line: "warning", At: second(at)} }
	throttle := inject("a", "fault: calls ec2 throttle").pausing(1, 4)
	method := steps{timed, own}
	under := func(fault string) steps { return steps{inject("a", "fault: "+fault).pausing(1, 4), own} }
	warning := func(atEdges int, reported Config) Config {
		return reporting(Program{LastLog: logAt(2), AtEdges: &coverage{Requests: atEdges}}, reported)
	}
	retrying := func(retries int, gaps ...usertraffic.Gap) Config {
		return reporting(Program{AtEdges: &coverage{Requests: fine.Traffic.Requests + retries, Errors: 2, Gaps: gaps}}, fine)
	}
	accepting := func(name string, cfg Config) Config {
		cfg.Accept = []string{name}
		return cfg
	}
	ignoring := retrying(0)
	ignoring.Program.LastLog = logAt(2)
	asking := warning(9999, fine)
	asking.IsAnswered = true
	const poolDoubt = "--accept unseen-requests"
	const logDoubt = "--accept standard-error"
	const doubt = "--accept failed-requests"
	const question = "extensions: [{name: postern, question: true, client: {command: [./orders]}}]"
	answered := retrying(1)
	answered.IsAnswered = true
	compared := answered
	compared.IsCompared = true
	waiting := func(unanswered ...usertraffic.Period) Config {
		return reporting(Program{AtEdges: &coverage{Requests: fine.Traffic.Requests, Unanswered: unanswered}}, fine)
	}
	const waitDoubt = "--accept unfinished-requests"
	down := steps{inject("a", "fault: api all down, for: 2s").pausing(1, 4), own}
	unnoticed := reporting(Program{UnnoticedSteps: []string{"a"}}, fine)
	stalled := reporting(*unnoticed.Program, seeing(12, coverage{Stalls: map[string]time.Time{"vpce-1": second(2)}}))
	checkStories(t, map[string]story{
		"a client without a timeout":    {more: client, method: down, cfg: waiting(between(1, 3)), code: 2, says: waitDoubt},
		"a client with a timeout":       {more: client, method: down, cfg: waiting(between(1, 2), between(2, 3))},
		"a pool in another zone":        {more: client, method: under("zone us-west-2b down"), cfg: unnoticed, code: 2, says: "led elsewhere"},
		"a pool that meets the outage":  {more: client, method: under("zone us-west-2b down"), cfg: stalled},
		"a warning while a node pauses": {more: client, method: under("process n1 pause"), cfg: warning(9999, fine)},
		"a warning of a node's client": {
			more: client, method: under("process n1 pause"), cfg: warning(0, fine), code: 2, says: logDoubt,
		},
		"a warning without an edge": {
			more: client, method: under("process edge1 kill"), cfg: warning(9999, fine), code: 2, says: logDoubt,
		},
		"a warning under throttling": {more: client, method: steps{throttle, own}, cfg: warning(9999, fine), code: 2, says: logDoubt},
		"a warning after a script":   {more: client, method: steps{deploy, own}, cfg: warning(9999, fine), code: 2, says: logDoubt},
		"a warning about a failure":  {more: client, method: under("dns all down"), cfg: warning(9999, failedAt(2))},
		"a warning before the fault": {more: client, method: steps{throttle, own}, cfg: reporting(Program{LastLog: logAt(0.5)}, fine)},
		"a blank line":               {more: client, method: steps{throttle, own}, cfg: reporting(Program{LastLog: userprogram.Log{At: second(2)}}, fine)},
		"a warning without a gate":   {more: question, method: steps{throttle}, cfg: asking, says: "to standard error"},
		"an accepted warning":        {more: client, method: steps{throttle, own}, cfg: accepting("standard-error", warning(9999, fine))},
		"a log and ignored errors":   {more: client, method: method, cfg: accepting("standard-error", ignoring), code: 2, says: doubt},
		"a retry for each error":     {more: client, method: method, cfg: retrying(2)},
		"too few retries":            {more: client, method: method, cfg: retrying(1), code: 2, says: doubt},
		"retries in a gap":           {more: client, method: method, cfg: retrying(1, usertraffic.Gap{})},
		"no client of a killed edge": {
			more: client, method: under("process edge1 kill"), cfg: elsewhere, code: 2, says: "unseen-requests",
		},
		"no client of a cut link": {
			more: client, method: under("links clients edge1 cut"), cfg: elsewhere, code: 2, says: "unseen-requests",
		},
		"a pool beside a killed DNS server": {
			more: client, method: under("process dns1 kill"), cfg: reporting(Program{}, fine), code: 2, says: "unseen-requests",
		},
		"a pool beside an operation on a DNS server": {
			more: client, method: steps{inject("a", "cluster: kill dns1").pausing(1, 4), own}, cfg: reporting(Program{}, fine),
			code: 2, says: "unseen-requests",
		},
		"a pool without a lookup": {
			more: client, method: under("dns all servfail"), missed: true, cfg: reporting(Program{}, fine), code: 2, says: poolDoubt,
		},
		"an accepted pool": {
			more: client, method: under("dns all servfail"), missed: true, cfg: accepting("unseen-requests", reporting(Program{}, fine)),
		},
		"a pool beside the load's lookups": {
			more: client, method: under("dns all servfail"), cfg: reporting(Program{UncertainSteps: []string{"a"}}, fine),
			code: 2, says: poolDoubt, omits: "tested nothing",
		},
		"overdue requests": {
			more: client, method: method, cfg: reporting(Program{Overdue: 2}, fine), code: 2, says: "--accept unfinished-requests",
		},
		"a pool with lookups": {more: client, method: under("dns all servfail"), cfg: reporting(Program{}, fine)},
		"a pool that misses another fault": {
			more: client, method: under("api all status 503"), missed: true, cfg: accepting("unseen-requests", reporting(Program{}, fine)),
			code: 2, says: "hit nothing",
		},
		"new processes without a lookup": {
			more: strings.Replace(client, "true", "false", 1), method: under("dns all servfail"), missed: true,
			cfg: accepting("unseen-requests", reporting(Program{}, fine)), code: 2, says: "hit nothing",
		},
		"a pool beside an operation on a node": {
			more: client, method: steps{inject("a", "cluster: kill n1").pausing(1, 4), own}, cfg: reporting(Program{}, fine),
		},
		"new processes beside a killed DNS server": {
			more: strings.Replace(client, "true", "false", 1), method: under("process dns1 kill"), cfg: reporting(Program{}, fine),
		},
		"a failure beside a killed DNS server": {more: client, method: under("process dns1 kill"), cfg: reporting(Program{}, failedAt(2))},
		"a pool beside a DNS server's clock":   {more: client, method: under("clock dns1 jump +1h"), cfg: reporting(Program{}, fine)},
		"a client of a killed edge":            {more: client, method: under("process edge1 kill"), cfg: reporting(Program{}, fine)},
		"no client of a script":                {more: client, method: steps{deploy, own}, cfg: elsewhere, omits: "unseen-requests"},
		"a question":                           {more: question, method: steps{timed}, cfg: answered, omits: doubt},
		"a question with a probe":              {more: question, method: method, cfg: retrying(1), code: 2, says: doubt},
		"a compared question":                  {more: question, method: steps{timed}, cfg: compared, code: 2, says: doubt},
		"a client of a killed node":            {more: client, method: under("process n1 kill"), cfg: elsewhere},
		"a gap":                                {more: client, method: method, cfg: reporting(Program{}, fine), says: "own is held", omits: "scope"},
		"an early probe": {
			more: client, method: steps{own, timed, front}, cfg: reporting(Program{}, fine), code: 2, says: "it last ran before the step",
		},
		"an untolerated failure": {
			more: client, method: steps{timed, front}, cfg: reporting(Program{}, failedAt(2)), code: 2, says: "--accept failed-requests",
		},
		"an exit during the fault": {more: client, method: method, cfg: exitsAt(2), code: 2, says: "keep it running"},
		"an exit after the fault":  {more: client, method: method, cfg: exitsAt(4)},
		"an exit after a script": {
			more: client, method: steps{deploy, own}, cfg: exitsAt(4), code: 2, says: "keep it running",
		},
		"another server":      {more: client, method: method, cfg: elsewhere, says: "scope: No request of your program"},
		"a deployment script": {more: client, method: steps{throttle, own}, cfg: elsewhere, omits: "scope"},
		"ignored errors":      {more: client, method: method, cfg: reporting(refused, fine), says: "as curl does without -f"},
		"reported errors":     {more: client, method: method, cfg: reporting(refused, failedAt(2)), omits: "scope"},
		"a log beside errors": {
			more: client, method: method, cfg: reporting(Program{LastLog: logAt(2), AtEdges: refused.AtEdges}, fine),
			code: 2, says: logDoubt,
		},
		"a log without errors": {more: client, method: method, cfg: warning(9999, fine)},
		"a fault that it may have missed": {
			more: client, method: under("links clients edges reset 1%"), cfg: reporting(Program{UncertainSteps: []string{"a"}}, fine),
			code: 2, says: "--rate 0",
		},
		"a fault of another edge": {more: client, method: method, cfg: reporting(Program{MissedSteps: []string{"a"}}, fine), code: 2,
			says: "--edges 1 | own is not checked"},
		"no method": {more: client, hypothesis: steps{own}, cfg: reporting(Program{}, fine)},
	})
}

func TestOnlyANewProcessThatCallsAnAPIMustAskForAName(t *testing.T) {
	calling := &Program{AtEdges: &coverage{Requests: 1}}
	silent := &Program{AtEdges: &coverage{}}
	repeated := &experiment.Client{}
	if calling.MayAskNoName(repeated) || !silent.MayAskNoName(repeated) || !calling.MayAskNoName(&experiment.Client{Persistent: true}) {
		t.Error("a fault of DNS is certain for the wrong programs")
	}
}
