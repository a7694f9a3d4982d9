package calls

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

func TestTally(t *testing.T) {
	var all Tally
	for ms := range int64(1000) {
		l := history.Line{Kind: history.Invoke, Target: "edge1", Call: 7, Return: 7 + (ms+1)*1000, Outcome: history.OK}
		if ms%2 == 1 {
			l.Target = "edge2"
		}
		all.Add(l)
		l.Target, l.ViaService = history.Edges, true
		all.Add(l)
	}
	all.Add(history.Line{Kind: history.Invoke, Target: "edge2", Return: 1, Outcome: history.Unknown}) // refused at once
	all.Add(history.Line{Kind: history.Invoke, Target: history.Edges, ViaService: true, Return: 1, Outcome: history.Unknown})
	all.Add(history.Line{Kind: history.Forge, Target: "edge2", Outcome: history.Refused})
	edges := all.StatsOf("edges")
	if edges.Calls != 1001 || edges.Failed != 1 || edges.ErrorRate() < 0.09 || edges.ErrorRate() > 0.1 {
		t.Errorf("%d calls, of which %d failed: %g %%", edges.Calls, edges.Failed, edges.ErrorRate())
	}
	for part, want := range map[float64]time.Duration{
		0.5: 500 * time.Millisecond, 0.99: 990 * time.Millisecond, 0.999: time.Second, 1: RequestTimeout,
	} {
		if got := edges.Quantile(part); got < want || got > want*11/10 {
			t.Errorf("quantile %g: %v instead of %v", part, got, want)
		}
	}
	if one := all.StatsOf("edge1"); one.Calls != 500 {
		t.Errorf("edge1 had %d calls", one.Calls)
	}
	hanging := history.Line{Kind: history.Invoke, Target: "edge1", Return: 3_000_000, Outcome: history.OK}
	if one := all.StatsOf("edge1", hanging, history.Line{Kind: history.Invoke, Target: "edge1", Return: 1, Outcome: history.OK}); one.Calls != 500 || one.Waiting != 3*time.Second {
		t.Errorf("with a call that hangs: %d calls, one has waited for %v", one.Calls, one.Waiting)
	}
	all.Add(history.Line{Kind: history.Invoke, Target: "edge3", Outcome: history.Refused})
	if denying := all.StatsOf("edge3"); denying.ErrorRate() != 100 {
		t.Errorf("an edge that refuses everybody has %g %% errors", denying.ErrorRate())
	}
	if nobody := all.StatsOf("n1"); nobody.Quantile(0.5) != 0 || nobody.ErrorRate() != 0 {
		t.Error("n1 had no calls")
	}
}

func TestLatencyOfFailedUserRequest(t *testing.T) {
	const took = 3 * time.Millisecond
	for status, want := range map[int]time.Duration{504: took, 500: took, 0: RequestTimeout} {
		var stats Stats
		stats.Add(history.Line{Kind: history.UserRequest, Return: took.Microseconds(), Status: status, Outcome: history.Failed})
		if got := stats.Quantile(0.99); got < want || got > want*11/10 {
			t.Errorf("p99 of a request with status %d: got %v, want %v", status, got, want)
		}
		if got := stats.ErrorRate(); got != 100 {
			t.Errorf("error rate of a request with status %d: got %g, want 100", status, got)
		}
	}
}
