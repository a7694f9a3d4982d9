package measure

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

func faultAt(second int64, text string, members ...string) history.Line {
	return history.Line{Kind: history.Fault, Key: text, Call: second * 1e6, Value: text, Members: members}
}

func TestFaultThatMissesAProgram(t *testing.T) {
	pauseFirst, pauseSecond := faultAt(5, "process edge1 pause", "edge1"), faultAt(12, "process edge2 pause", "edge2")
	killFirst := faultAt(5, "process edge1 kill", "edge1")
	killBoth := faultAt(12, "process edge1,edge2 kill", "edge1", "edge2")
	for name, c := range map[string]struct {
		faults  []history.Line
		used    []string
		respond func(int64) response
		want    bool
	}{
		"a connection to the other edge":             {[]history.Line{pauseFirst}, []string{"edge2"}, failing(0, 0), true},
		"a connection to the killed edge":            {[]history.Line{killFirst}, []string{"edge1", "edge2"}, failing(0, 0), false},
		"a connection that has left the paused edge": {[]history.Line{pauseFirst}, []string{"edge1", "edge2"}, failing(0, 0), true},
		"a new connection that hangs":                {[]history.Line{pauseFirst}, []string{"edge2"}, failing(6000, 7000), false},
		"a program that also logs": {
			[]history.Line{pauseFirst}, []string{"edge2"}, both(failing(2000, 2100), failing(6000, 6100)), true,
		},
		"a program that calls no edge": {[]history.Line{pauseFirst}, nil, failing(0, 0), false},
		"a fault of a node":            {[]history.Line{faultAt(5, "process n1 kill", "n1")}, []string{"edge2"}, failing(0, 0), false},
		"a fault of DNS": {
			[]history.Line{faultAt(5, "process dns1 kill", "dns1")}, []string{"edge2"}, failing(0, 0), false,
		},
		"another fault that it meets": {[]history.Line{pauseFirst, killBoth}, []string{"edge2"}, failing(0, 0), true},
		"each edge in turn":           {[]history.Line{pauseFirst, pauseSecond}, []string{"edge2"}, failing(0, 0), false},
	} {
		s := recordAt(history.AtClient, false, c.respond)
		var steps []Step
		for _, l := range c.faults {
			s.Add(l)
			steps = append(steps, step(float64(l.Call)/1e6, float64(l.Call)/1e6+3))
		}
		for _, edge := range c.used {
			s.AddArrival(edge, epoch.Add(4*time.Second))
			s.AddArrival(edge, epoch.Add(11*time.Second))
		}
		summary := s.Summary(steps)
		answer := strings.Join(summary.Answer(), " ")
		if got := len(summary.MissedSteps()) > 0; got != c.want || got && !strings.Contains(answer, "the fault never affected them") {
			t.Errorf("%s: got the missed steps %q and the answer %q", name, summary.MissedSteps(), summary.Answer())
		}
	}
}

func TestLoadThatBypassesDNS(t *testing.T) {
	for want, start := range map[string]history.Line{
		"API calls bypassed DNS, so they do not show the fault's effect.": faultAt(5, "process dns1 kill", "dns1"),
		"API calls were not affected.":                                    faultAt(5, "process n1 kill", "n1"),
	} {
		s := &Set{Epoch: epoch}
		s.Add(history.Line{Kind: history.WithoutDNS})
		s.Add(start)
		for at := int64(0); at < 20e6; at += 1e5 {
			s.Add(history.Line{Kind: history.Invoke, Target: history.Edges, ViaService: true, Outcome: history.OK, Call: at, Return: at + 1000})
		}
		if got := s.Summary([]Step{step(5, 10)}).Answer(); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProgramThatNeverRecovers(t *testing.T) {
	s := recordAt(history.AtClient, false, both(failing(5000, 5100), silent(5100, 20_000)))
	s.Add(history.Line{Kind: history.ClientEnd, Call: 5_060_000, Return: 13e6})
	if got := s.Summary([]Step{step(5, 10)}).Effects[0].Services[0].Recovery.String(); got != "not within 8s" {
		t.Errorf("got %q, want the whole time for which the run has watched", got)
	}
}

func TestStepsThatAProgramMayHaveMissed(t *testing.T) {
	for _, c := range []struct {
		fault            string
		requests, failed int
		hasLoad, want    bool
	}{
		{"links clients edges reset 4%", 3, 0, true, true},
		{"dns all servfail 4%", 3, 0, true, true},
		{"links clients edges reset 4%", 3, 1, true, false},
		{"links clients edges reset 4%", 200, 0, true, false},
		{"links clients edges reset 4%", 3, 0, false, false},
		{"links clients edges delay 1ms", 3, 0, true, false},
		{"api all status 503 4%", 3, 0, true, false},
	} {
		own := ServiceEffect{IsAtClient: true, Periods: map[experiment.Period]Figures{experiment.PeriodDuring: {Requests: c.requests}}}
		own.damage.failed = c.failed
		effect := Effect{Fault: c.fault, Services: []ServiceEffect{own}}
		if c.hasLoad {
			effect.Services = append(effect.Services, ServiceEffect{})
		}
		if got := len(Summary{Effects: []Effect{effect}}.UncertainSteps(false)) > 0; got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestPooledProgramMayMissAFaultOfDNS(t *testing.T) {
	for _, c := range []struct {
		fault              string
		slow               int
		isPersistent, want bool
	}{
		{"dns all servfail", 0, true, true},
		{"dns all servfail 50%", 1, true, true},
		{"links clients dns1 blackhole", 0, true, true},
		{"links clients dns1 blackhole", 0, false, false},
		{"links clients dns1 delay 1s", 1, true, false},
		{"dns all slow 1s", 0, true, true},
		{"dns all slow 1s", 1, true, false},
		{"dns all servfail 50%", 0, false, false},
		{"links clients edges loss 1%", 1, true, false},
		{"links clients edges reset 50%", 0, true, false},
	} {
		own := ServiceEffect{IsAtClient: true, Periods: map[experiment.Period]Figures{experiment.PeriodDuring: {Requests: 200}}}
		own.damage.slow = c.slow
		s := Summary{Effects: []Effect{{Fault: c.fault, Services: []ServiceEffect{own, {}}}}}
		if got := len(s.UncertainSteps(c.isPersistent)) > 0; got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestRetriesHaveTheirOwnRate(t *testing.T) {
	figuresWith := func(attemptsPerSecond int) Figures {
		s := recordAt(history.AtClient, false, failing(0, 0))
		s.Add(faultAt(5, "api all status 503"))
		for i := range 20 * attemptsPerSecond {
			s.AddArrival("edge1", epoch.Add(time.Duration(i)*time.Second/time.Duration(attemptsPerSecond)))
		}
		return s.Summary([]Step{step(5, 8)}).Effects[0].Services[0].Periods[experiment.PeriodDuring]
	}
	if few := figuresWith(2); *few.Rate != 10 || few.AttemptRate != nil {
		t.Errorf("got the rates %v and %v, want only the program's 10 results", *few.Rate, few.AttemptRate)
	}
	if many := figuresWith(400); *many.Rate != 10 || *many.AttemptRate != 400 {
		t.Errorf("got the rates %v and %v, want the program's 10 results and the 400 attempts", *many.Rate, *many.AttemptRate)
	}
}
