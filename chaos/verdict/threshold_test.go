package verdict

import (
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/usertraffic"
)

func TestThresholds(t *testing.T) {
	limited := func(results ...Result) (cfg Config) {
		for _, result := range results {
			cfg.Thresholds = append(cfg.Thresholds, Threshold{Probe: Probe{Name: "x < 1%", Result: result, Observed: "it was 5%"}})
		}
		return cfg
	}
	besideAFailure := func(figure string) Config {
		cfg := limited(Held)
		cfg.Thresholds[0].Measurement, _ = experiment.ParseFigure(figure)
		cfg.Traffic = &usertraffic.Coverage{Requests: 10, Errors: 1, Failures: []usertraffic.Period{between(2, 2)}}
		cfg.Program = &Program{AtEdges: cfg.Traffic}
		return cfg
	}
	failingAt := func(at float64, figure string) Config {
		cfg := besideAFailure(figure)
		cfg.Traffic.Failures[0] = between(at, at)
		return cfg
	}
	const during = "own errors during"
	const doubt = "--accept failed-requests"
	atEdges := besideAFailure(during)
	atEdges.Program = nil
	timingOut := failingAt(9, during)
	timingOut.Traffic.Failures[0].From = second(2)
	const question = "extensions: [{name: postern, question: true, client: {command: [curl]}}]"
	method := steps{timed}
	bypassing := besideAFailure("own errors")
	bypassing.Program.AtEdges = &usertraffic.Coverage{}
	breakAPIs := inject("apis", "fault: api all status 503, for: 2s").pausing(1, 4)
	checkStories(t, map[string]story{
		"a met threshold":         {method: method, cfg: limited(Held), says: `"x < 1%" was met`, omits: "not judged"},
		"a missed threshold":      {method: method, cfg: limited(Held, Deviated), code: 1, says: "was missed: it was 5%"},
		"an unmeasured figure":    {method: method, cfg: limited(Held, NotChecked), code: 2, says: "could not be judged"},
		"a fault without hits":    {method: method, missed: true, cfg: limited(Held), code: 2, says: "hit nothing"},
		"a dry fault":             {method: steps{timed.dry()}, cfg: limited(Held), code: 2, says: "all dry"},
		"a client without an API": {more: question, method: steps{breakAPIs}, cfg: bypassing, code: 2, says: "pass it {{url}}"},
		"a client of an API":      {more: question, method: steps{breakAPIs}, cfg: besideAFailure("own errors"), says: "was met"},
		"failures that it judges": {more: question, method: method, cfg: besideAFailure("own errors"), says: "was met"},
		"a failure in its period": {more: question, method: method, cfg: failingAt(2, during)},
		"a timeout of its period": {more: question, method: method, cfg: timingOut},
		"a failure of its step":   {more: question, method: method, cfg: failingAt(2, during+" timed")},
		"another step":            {more: question, method: method, cfg: failingAt(2, during+" other"), code: 2, says: doubt},
		"the time before":         {more: question, method: method, cfg: failingAt(2, "own errors before"), code: 2, says: doubt},
		"other requests":          {more: question, method: method, cfg: failingAt(2, "writes errors"), code: 2, says: doubt},
		"a rate":                  {more: question, method: method, cfg: failingAt(2, "own rate during"), code: 2, says: doubt},
		"a failure at the edges":  {method: method, cfg: atEdges, omits: doubt},
		"a later failure":         {more: question, method: method, cfg: failingAt(9, during), code: 2, says: doubt},
		"a judged later failure":  {more: question, method: method, cfg: failingAt(9, "own recovery")},
		"failures that it misses": {more: question, method: method, cfg: besideAFailure("own p50"), code: 2, says: doubt},
	})
}
