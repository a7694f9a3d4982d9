package verdict

import (
	"testing"

	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/evidence"
)

func TestBalance(t *testing.T) {
	once := callRate{least: 1, likely: 1}
	twice := callRate{least: 2, likely: 2}
	varying := callRate{least: 1.4, likely: 1.4}
	for name, test := range map[string]struct {
		balance
		isDoubted bool
	}{
		"an ignored error":          {balance{answered: 99, errors: 1, rate: once}, true},
		"a retry":                   {balance{answered: 100, errors: 1, rate: once}, false},
		"an ignored second call":    {balance{answered: 199, errors: 1, rate: twice}, true},
		"a retried second call":     {balance{answered: 200, errors: 1, rate: twice}, false},
		"calls that reach no edge":  {balance{answered: 190, rate: twice, mayFailUnseen: true}, true},
		"a cache":                   {balance{answered: 50, rate: once}, false},
		"varying calls and errors":  {balance{answered: 140, errors: 1, rate: varying}, false},
		"varying calls and reports": {balance{answered: 140, errors: 1, failures: 1, rate: varying}, false},
		"varying calls and trouble": {balance{answered: 140, rate: varying, mayFailUnseen: true}, false},
	} {
		test.successes = 100
		test.isComparable = true
		var result evidence.Result
		test.addDoubt(&result)
		if isDoubted := len(result.Doubts) > 0; isDoubted != test.isDoubted {
			t.Errorf("%s: the run is doubted: %t, want %t", name, isDoubted, test.isDoubted)
		}
	}
}

func TestProbesEndTheCalmTime(t *testing.T) {
	j := &runner.Journal{Run: []*runner.Run{{Start: runner.Time(second(9))}}}
	j.SteadyStates.Before = &runner.HypothesisCheck{}
	withoutProbes := firstActivity(j)
	j.SteadyStates.Before.Probes = []*runner.Run{{Start: runner.Time(second(3))}}
	if got := firstActivity(j); !got.Equal(second(3)) || !withoutProbes.Equal(second(9)) {
		t.Errorf("got %v, and %v without probes", got, withoutProbes)
	}
}

// The program reports a success every 0.1 seconds, and the fault begins after 1 second.
func TestSuccessesNeedAnswers(t *testing.T) {
	const client = "extensions: [{name: postern, client: {command: [./orders]}}]"
	const doubt = "--accept failed-requests"
	results := requestsAt(0.05, every(0.1)...)
	missing := func(answers int, p Program, atEdges coverage) Config {
		atEdges.Requests = len(results) - answers + atEdges.Errors
		if atEdges.Flows == nil {
			atEdges.Flows = []usertraffic.Flow{{Answers: results}}
		}
		p.AtEdges = &atEdges
		return Config{Program: &p, Traffic: &coverage{Requests: len(results), Flows: []usertraffic.Flow{{Answers: results}}}}
	}
	under := func(fault string) steps { return steps{inject("a", "fault: "+fault).pausing(1, 4), own} }
	status := under("api all status 503")
	kill := under("process edge1 kill")
	restarted := coverage{Gaps: []usertraffic.Gap{{Period: between(0.86, 5)}}}
	crashed := coverage{Gaps: []usertraffic.Gap{{Period: between(2, 5)}}}
	rarely := coverage{Flows: []usertraffic.Flow{{Answers: requestsAt(0.05, every(0.3)...)}}}
	rarelyRefused := coverage{Errors: 2, Flows: rarely.Flows}
	checkStories(t, map[string]story{
		"a call that still waits": {
			more: client, method: status, cfg: missing(1, Program{Unanswered: 1}, coverage{}), code: 2, says: doubt,
		},
		"a failed lookup": {
			more: client, method: under("dns all down"), cfg: missing(1, Program{}, coverage{}), code: 2, says: doubt,
		},
		"a killed edge's last call":   {more: client, method: kill, cfg: missing(5, Program{}, restarted)},
		"calls of a killed edge":      {more: client, method: kill, cfg: missing(12, Program{}, restarted), code: 2, says: doubt},
		"a gap without a kill":        {more: client, method: kill, cfg: missing(20, Program{}, crashed)},
		"a gap beside another fault":  {more: client, method: under("dns all down"), cfg: missing(20, Program{}, restarted)},
		"calls of other servers":      {more: client, method: kill, cfg: missing(40, Program{}, rarely)},
		"a retry":                     {more: client, method: status, cfg: missing(0, Program{}, coverage{Errors: 2})},
		"further calls":               {more: client, method: status, cfg: missing(-1, Program{}, coverage{Errors: 2})},
		"errors beside other servers": {more: client, method: status, cfg: missing(0, Program{}, rarelyRefused)},
		"no method":                   {more: client, hypothesis: steps{own}, cfg: missing(0, Program{}, coverage{})},
	})
}
