package staleness

import (
	"math"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

// delayed returns a tracker for 100 seconds with one revocation per second. Its only edge gets each
// revocation after the delay, and is asked every 10 ms.
func delayed(delay int64) *Tracker {
	t := &Tracker{}
	for ms := int64(1000); ms < 101_000; ms += 10 {
		if ms%1000 == 0 {
			t.Add(event(ms, history.Line{Kind: history.Write, Key: "policy", Outcome: history.OK, Value: history.Denied, Version: uint64(ms/1000 + 1)}))
		}
		version := uint64((ms-delay)/1000 + 1)
		t.Add(event(ms, history.Line{Kind: history.Enter, Key: "policy", Target: "edge1", Outcome: history.OK, Value: history.Allowed, Version: version}))
	}
	return t
}

func near(got Duration, want time.Duration) bool {
	return (time.Duration(got) - want).Abs() <= want/100
}

func TestKnownDelay(t *testing.T) {
	p := delayed(300).Summary().Places[0]
	if p.Visible.Count() != 100 || !near(p.Quantile(0.5), 300*time.Millisecond) || p.Quantile(1) != Duration(300*time.Millisecond) {
		t.Errorf("%d commits, p50 %v, max %v; want 100 commits of 300ms", p.Visible.Count(), p.Quantile(0.5), p.Quantile(1))
	}
	if p.Revoked != Duration(290*time.Millisecond) || p.Interval != Duration(10*time.Millisecond) {
		t.Errorf("revoked access worked for %v, sampled every %v; want 290ms and 10ms", p.Revoked, p.Interval)
	}
	for _, point := range p.FreshnessCurve() {
		switch after := time.Duration(point.After); {
		case after < 300*time.Millisecond && point.Fresh != 0, after >= 300*time.Millisecond && point.Fresh != 1:
			t.Errorf("after %v, the probability of a fresh answer is %v", after, point.Fresh)
		}
	}
}

// TestDelayBelowSamplingInterval asks an edge every 500 ms, although most commits take far less. The table and the curve
// must both show the true delays.
func TestDelayBelowSamplingInterval(t *testing.T) {
	const commits, commitEvery, askEvery = 20_000, 1009, 500
	// One commit in five takes 200 ms, and the others take 20 ms. Requests are answered at once.
	delayOf := func(commit int64) int64 {
		if commit%5 == 0 {
			return 200
		}
		return 20
	}
	var tracker Tracker
	for n := int64(1); n <= commits; n++ {
		tracker.Add(event(n*commitEvery, history.Line{Kind: history.Write, Outcome: history.OK, Version: uint64(n + 1)}))
	}
	for ms := int64(0); ms < (commits+1)*commitEvery; ms += askEvery {
		visible := ms / commitEvery
		if visible > 0 && ms-visible*commitEvery < delayOf(visible) {
			visible--
		}
		tracker.Add(event(ms, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: uint64(visible + 1)}))
	}
	summary := tracker.Summary()
	p := summary.Places[0]
	for fraction, want := range map[float64]time.Duration{0.5: 20 * time.Millisecond, 0.9: 200 * time.Millisecond, 1: 200 * time.Millisecond} {
		got := p.Quantile(fraction)
		if (time.Duration(got) - want).Abs() > want/10 {
			t.Errorf("quantile %v is %v, want %v", fraction, got, want)
		}
		for _, point := range p.FreshnessCurve() {
			if point.After >= got != (point.Fresh >= fraction) {
				t.Errorf("quantile %v is %v, but the curve shows %v after %v", fraction, got, point.Fresh, point.After)
			}
		}
		bound, _, err := summary.ProbeValue(experiment.Staleness{Of: "edges", Quantile: fraction})
		if err != nil || bound < want {
			t.Errorf("a probe of quantile %v returns %v, %v; want at least the true delay of %v", fraction, bound, err, want)
		}
	}
}

func TestMerge(t *testing.T) {
	var all Summary
	all.Merge(delayed(100).Summary())
	all.Merge(delayed(900).Summary())
	for fraction, want := range map[float64]time.Duration{0.25: 100 * time.Millisecond, 0.99: 900 * time.Millisecond} {
		if got, _, err := all.ProbeValue(experiment.Staleness{Of: "edges", Quantile: fraction}); err != nil || !near(Duration(got), want) {
			t.Errorf("quantile %v is %v, %v; want %v", fraction, got, err, want)
		}
	}
	for _, point := range all.Places[0].FreshnessCurve() {
		if after := time.Duration(point.After); after > 200*time.Millisecond && after < 900*time.Millisecond && math.Abs(point.Fresh-0.5) > 1e-9 {
			t.Errorf("after %v, the probability of a fresh answer is %v, want 0.5", after, point.Fresh)
		}
	}
	if _, _, err := all.ProbeValue(experiment.Staleness{Of: "edge7", Quantile: 1}); err == nil {
		t.Error("a probe of an unknown edge returns a value")
	}
}

func TestEdgeThatNeverCatchesUp(t *testing.T) {
	var tracker Tracker
	tracker.Add(event(1000, history.Line{Kind: history.Write, Outcome: history.OK, Version: 2}))
	for ms := int64(0); ms <= 9000; ms += 100 {
		tracker.Add(event(ms, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: 1}))
		tracker.Add(event(ms, history.Line{Kind: history.Invoke, Target: "edge2", Outcome: history.Failed}))
	}
	for _, p := range tracker.Summary().Places {
		if p.Quantile(1) != Duration(8*time.Second) || !p.IsLowerBound() {
			t.Errorf("%s: the longest time is %v, want a lower bound of 8s", p.Name, p.Quantile(1))
		}
	}
}

// A paused edge gives no stale answer, but its late answers must not be taken for prompt ones.
func TestHangingEdge(t *testing.T) {
	var tracker Tracker
	for _, c := range []struct{ commit, answer int64 }{{1000, 1002}, {2000, 6000}} {
		version := uint64(c.commit)
		tracker.Add(event(c.commit, history.Line{Kind: history.Write, Outcome: history.OK, Version: version}))
		request := event(c.commit+1, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: version})
		request.Return = 1000 * c.answer
		tracker.Add(request)
	}
	summary := tracker.Summary()
	p := summary.Places[0]
	if got := p.UpperBound(); got == nil || !near(*got, 4*time.Second) {
		t.Errorf("the upper bound is %v, want 4s", got)
	}
	probed, _, err := summary.ProbeValue(experiment.Staleness{Of: "edges", Quantile: 1})
	if err != nil || !near(Duration(probed), 4*time.Second) {
		t.Errorf("a probe of the longest time returns %v, %v; want 4s", probed, err)
	}
	if got := p.Quantile(1); !near(got, time.Millisecond) {
		t.Errorf("the estimate is %v, but requests that were sent after 1ms were fresh", got)
	}
}

func TestLatencyIsNotStaleness(t *testing.T) {
	for _, test := range []struct{ delay, latency, want int64 }{
		{delay: 30, latency: 460, want: 30},
		{delay: 30, latency: 2000, want: 30},
		// Even the requests that are in flight during the commit are fresh.
		{delay: -200, latency: 460, want: 0},
	} {
		var tracker Tracker
		for ms := int64(1000); ms < 20_500; ms += 10 {
			if ms%1000 == 0 {
				tracker.Add(event(ms, history.Line{Kind: history.Write, Outcome: history.OK, Version: uint64(ms/1000 + 1)}))
			}
			version := uint64((ms-test.delay)/1000 + 1)
			request := event(ms, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: version})
			request.Return = 1000 * (ms + test.latency)
			tracker.Add(request)
		}
		summary := tracker.Summary()
		p := summary.Places[0]
		want := time.Duration(test.want) * time.Millisecond
		if got := p.Quantile(0.5); !near(got, want) {
			t.Errorf("%+v: the median is %v", test, got)
		}
		for _, point := range p.FreshnessCurve() {
			if (time.Duration(point.After) >= want) != (point.Fresh == 1) {
				t.Errorf("%+v: the curve shows %v after %v", test, point.Fresh, point.After)
			}
		}
		received := time.Duration(test.want+test.latency) * time.Millisecond
		probed, _, err := summary.ProbeValue(experiment.Staleness{Of: "edges", Quantile: 1})
		if err != nil || !near(Duration(probed), received) {
			t.Errorf("%+v: a probe returns %v, %v; want %v", test, probed, err, received)
		}
	}
}

func TestRestingLoadIsNotStaleness(t *testing.T) {
	var tracker Tracker
	tracker.Add(event(1950, history.Line{Kind: history.Write, Outcome: history.OK, Version: 2}))
	for ms := int64(0); ms < 2000; ms += 100 {
		tracker.Add(event(ms, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: 1}))
		tracker.Add(event(ms+600_000, history.Line{Kind: history.Invoke, Target: "edge1", Outcome: history.OK, Version: 2}))
	}
	if p := tracker.Summary().Places[0]; p.Visible.Count() != 0 {
		t.Errorf("a commit that nobody asked about took %v", p.Quantile(1))
	}
}

func TestNames(t *testing.T) {
	// The name is added at 1 s and removed at 5 s. It resolves from the given time until 7 s.
	run := func(appears int64) Summary {
		var tracker Tracker
		tracker.Add(history.Line{Kind: history.DNSClock, Value: "10"})
		for i, value := range []string{"added", "removed"} {
			write := history.Line{Kind: history.Write, Key: history.Association + "api", Outcome: history.OK, Value: value, Version: uint64(i + 1)}
			tracker.Add(event(1000+4000*int64(i), write))
		}
		for ms := int64(0); ms < 9000; ms += 100 {
			l := history.Line{Kind: history.Resolve, Target: "dns1", Key: "api-vpce-1.example", Outcome: history.OK}
			if ms >= appears && ms < 7000 {
				l.Value = "10.0.0.4"
			}
			tracker.Add(event(ms, l))
		}
		return tracker.Summary()
	}
	if p := run(2000).Places[0]; !near(p.Quantile(0.5), 10*time.Second) || p.Quantile(1) != Duration(20*time.Second) {
		t.Errorf("the changes took %v and %v on the DNS clock, want 10s and 20s", p.Quantile(0.5), p.Quantile(1))
	}
	if got, unseen, _ := run(6000).ProbeValue(experiment.Staleness{Of: "dns", Quantile: 0.99}); unseen != 1 {
		t.Errorf("the probe returns %v with %d unseen commits, but one change never became visible", got, unseen)
	}
}
