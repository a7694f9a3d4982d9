package leadership

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/history"
)

func ms(n int64) Offset { return Offset(time.Duration(n) * time.Millisecond) }

func TestTerms(t *testing.T) {
	var tracker Tracker
	for i, l := range []history.Line{
		{Target: "n1"}, {Target: "n1", Term: 2}, {}, {Target: "n2", Term: 3}, {Target: "n2", Term: 5}, {Target: "n2"},
	} {
		l.Kind = history.Leader
		l.Call = int64(i) * 1e6
		l.Return = l.Call
		tracker.Add(l)
	}
	want := []Term{{2, "n1", 0, ms(2000)}, {0, "", ms(2000), ms(3000)}, {3, "n2", ms(3000), ms(4000)}, {5, "n2", ms(4000), ms(5000)}}
	if diff := cmp.Diff(want, tracker.Summary().Terms); diff != "" {
		t.Errorf("terms (-want +got):\n%s", diff)
	}
}

func TestStops(t *testing.T) {
	var tracker Tracker
	add := func(client string, sent, ended int64, outcome history.Outcome) {
		tracker.Add(history.Line{Kind: history.Write, Client: client, Call: 1000 * sent, Return: 1000 * ended, Outcome: outcome})
	}
	for at := int64(0); at < 20_000; at += 50 {
		switch {
		case at >= 2000 && at < 5000, at >= 18_000:
			add("healthy", at, at+1, history.Unknown)
		case at >= 7000 && at < 8000:
			// These writes wait for an election, and then succeed.
			add("healthy", at, 8000, history.OK)
		case at >= 10_000 && at < 15_000:
			// The load rests.
		default:
			add("healthy", at, at+1, history.OK)
		}
		if at < 5000 {
			// A hung node does not stop the writes at other nodes.
			add("hung", at, at+5000, history.Unknown)
		}
	}
	want := []Stop{{ms(2000), ms(3001), false}, {ms(7000), ms(1000), false}, {ms(18_000), ms(1951), true}}
	if diff := cmp.Diff(want, tracker.Summary().Stops); diff != "" {
		t.Errorf("stops (-want +got):\n%s", diff)
	}
}

func TestFailedSampleIsNoInformation(t *testing.T) {
	failed := history.Line{Kind: history.Leader, Outcome: history.Unknown, Members: []string{"n1", "n2"}}
	var tracker Tracker
	for i, l := range []history.Line{
		{Kind: history.Leader, Target: "n1", Term: 2},
		failed,
		{Kind: history.Leader, Target: "n1"},
		{Kind: history.Fault, Key: "1", Value: "process n1,n2 pause", Members: []string{"n1", "n2"}},
		// Paused nodes cannot lead, so this sample counts.
		failed,
		{Kind: history.Healed, Key: "1"},
		{Kind: history.Leader, Target: "n2", Term: 3},
		failed,
	} {
		l.Call = int64(i) * 1e6
		l.Return = l.Call
		tracker.Add(l)
	}
	want := []Term{{2, "n1", 0, ms(4000)}, {0, "", ms(4000), ms(6000)}, {3, "n2", ms(6000), ms(7000)}}
	if got := tracker.Leader(); got != "n2" {
		t.Errorf("the leader is %q, want n2", got)
	}
	if diff := cmp.Diff(want, tracker.Summary().Terms); diff != "" {
		t.Errorf("terms (-want +got):\n%s", diff)
	}
}
