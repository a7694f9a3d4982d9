package calls

import (
	"testing"

	"github.com/posternhq/postern/chaos/history"
)

func TestCallsOfBackends(t *testing.T) {
	const client, function = "10.0.0.5", "10.0.0.9"
	const ok, failed = history.OK, history.Failed
	type rates struct{ all, certain, worst float64 }
	for name, test := range map[string]struct {
		outer, inner history.Outcome
		source       string
		// delay is the time from the start of the outer request, which takes 100 units, to the start of the others.
		delay        int64
		mock         bool
		want         rates
		wantExcluded bool
	}{
		"successes of a function":       {outer: failed, inner: ok, source: function, want: rates{100, 100, 100}},
		"failures of a function":        {outer: ok, inner: failed, source: function, wantExcluded: true},
		"successes at a shared address": {outer: failed, inner: ok, source: client, want: rates{25, 100, 100}},
		"failures at a shared address":  {outer: ok, inner: failed, source: client, want: rates{75, 0, 75}},
		"a function that is a client":   {outer: ok, inner: failed, source: function, delay: 200, want: rates{75, 75, 75}},
		"requests beside a mock":        {outer: ok, inner: failed, source: client, mock: true, want: rates{75, 75, 75}},
	} {
		var tally Tally
		tally.SetBackends(map[Address]bool{{VPC: "vpc-1", IP: function}: true})
		// There are enough requests to settle some.
		for round := range int64(maxRecent / 3) {
			l := history.Line{Kind: history.UserRequest, Target: "edge1", Client: "vpc-1", Key: "shop", Source: client}
			l.Call = round * 1000
			l.Return = l.Call + 100
			l.Outcome = test.outer
			l.SelfContained = test.mock
			for i := range int64(3) {
				inner := history.Line{Kind: l.Kind, Target: "edge2", Client: l.Client, Key: "stock", Source: test.source}
				inner.Call = l.Call + test.delay + 10*i + 1
				inner.Return = inner.Call + 5
				inner.Outcome = test.inner
				tally.Add(inner)
			}
			tally.Add(l)
		}
		s := tally.StatsOf(Own)
		got := rates{s.ErrorRate(), s.ErrorRate(), s.ErrorRate()}
		if s.Readings != nil {
			got.certain = s.Readings.Certain.ErrorRate()
			got.worst = s.Readings.Worst.ErrorRate()
		}
		if got != test.want {
			t.Errorf("%s: got the error rates %+v, want %+v", name, got, test.want)
		}
		if excluded := len(tally.BackendFailures()) > 0; excluded != test.wantExcluded {
			t.Errorf("%s: failures were attributed to a backend: %v, want %v", name, excluded, test.wantExcluded)
		}
	}
}
