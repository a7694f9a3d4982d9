package application

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/machine"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

const (
	primary = "10.1.0.4"
	standby = "10.2.0.4"
	never   = 1 << 20
)

func second(n int) time.Time { return time.Unix(1_000_000+int64(n), 0) }

// scenario describes the loss of a primary region. Its numbers are seconds since the fault. The TTL is 20 seconds.
type scenario struct {
	// The name servers, the resolver and the client move to the standby at these times.
	shown, resolved, recovered int
	// settles is when the health checks have settled.
	settles int
	// detection is the longest time that the failing health check can take.
	detection     int
	profile       string
	brokenStandby bool
	// deep is true if the primary fails because of something that it calls, so that its own path works.
	deep bool
	// repointed is true if a program replaces the primary's record with the standby's.
	repointed bool
	// stop is the kind of hop that stops the primary. If partly is true, another path to the primary works.
	stop       string
	partly     bool
	ownClient  bool
	persistent bool
	// retried is the number of failures that the edges have seen, and the client has not reported.
	retried int
	// pause is the additional time between two requests.
	pause int
	// stall is how long the first request takes.
	stall int
	// perSecond is what the client does in each second.
	perSecond activity
	load      machine.Load
}

// surveyAt returns the survey at a time, which is negative before the fault.
func (c scenario) surveyAt(now int) *survey {
	west := &dnsv1.Candidate{Record: "the primary", Addresses: []string{primary}, Healthy: now < c.shown}
	east := &dnsv1.Candidate{Record: "the secondary", Addresses: []string{standby}, Healthy: true}
	routing := &dnsv1.Routing{Candidates: []*dnsv1.Candidate{west, east}, Settled: now >= c.settles, Ttl: int64(20 * time.Second)}
	if now < c.shown {
		west.Selected = west.GetAddresses()
	} else {
		east.Selected = east.GetAddresses()
		routing.DetectedAt = second(c.shown - 2).UnixNano()
		routing.ShownAt = second(c.shown).UnixNano()
	}
	path := func(address, kind string, passes bool) *adminv1.ConnectionPath {
		return &adminv1.ConnectionPath{Address: address, Reached: passes, Hops: []*adminv1.Hop{{Kind: kind, Passes: passes}}}
	}
	paths := []*adminv1.ConnectionPath{
		path(primary, c.stop, now < 0 || c.deep),
		path(primary, c.stop, now < 0 || c.deep || c.partly),
		path(standby, "policies", !c.brokenStandby),
	}
	if c.repointed {
		selected := slices.Concat(west.GetSelected(), east.GetSelected())
		routing.Parts = []*dnsv1.AnswerPart{{Name: "api.", Values: selected, Ttl: routing.GetTtl()}}
		if now >= c.shown {
			routing.Candidates = routing.Candidates[1:]
			paths = paths[2:]
		}
	}
	s := surveyOf(&adminv1.ExplainConnectionResponse{
		Survey: &adminv1.Survey{Routing: routing, Dependencies: []*adminv1.Dependency{{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_API}}},
		Paths:  paths,
	})
	s.LongestDetectionMs = int64(c.detection) * 1000
	s.resolved = []string{standby}
	if now < c.resolved {
		s.resolved = []string{primary}
	}
	return s
}

// play sends one request per second until there is a result. The bound is one minute.
func (c scenario) play() *Recovery {
	m := &measurement{
		fault:      fault.Fault{Kind: fault.Region, On: fault.Targets{"us-west-2"}},
		began:      second(0),
		bound:      time.Minute,
		clock:      clock{dns: second(0), wall: second(0), speed: 1, profile: c.profile},
		healthy:    c.surveyAt(-1),
		ownClient:  c.ownClient,
		persistent: c.persistent,
		served:     servedCounts{failures: c.retried},
	}
	var requests []request
	for now := 0; ; now++ {
		r := request{sent: second(now), ended: second(now)}
		if now == 0 {
			r.ended = second(c.stall)
		}
		if now < c.recovered {
			r.err = errors.New("timeout")
		}
		if now%(c.pause+1) == 0 {
			requests = append(requests, r)
		}
		m.requests = tallyOf(requests)
		m.addActivity(c.perSecond)
		m.addSurvey(c.surveyAt(now), second(now))
		if result := m.judge(now > 200); result != nil {
			m.allowForOverload(result, c.load)
			return result
		}
	}
}

func TestJudge(t *testing.T) {
	for _, test := range []struct {
		name     string
		scenario scenario
		want     evidence.Status
		cause    string
	}{
		{"a failover", scenario{shown: 10, resolved: 25, recovered: 30}, evidence.Observed, ""},
		{"a cache that expires early by luck", scenario{shown: 50, resolved: 51, recovered: 51}, evidence.Missing, "limit of 1m0s by 10s"},
		{"a changed record", scenario{repointed: true, shown: 10, resolved: 25, recovered: 30}, evidence.Observed, ""},
		{"a changed record and luck", scenario{repointed: true, shown: 50, resolved: 51, recovered: 51}, evidence.Missing, "1m0s by 10s"},
		{"a deep failure", scenario{deep: true, shown: 10, resolved: 25, recovered: 30}, evidence.Observed, ""},
		{"a deep failure and luck", scenario{deep: true, shown: 50, resolved: 51, recovered: 51}, evidence.Missing, "1m0s by 10s"},
		{
			"a deep failure and a cache", scenario{deep: true, shown: 50, resolved: 70, recovered: 70},
			evidence.Failed, "the resolver still gives",
		},
		{"a program that was given the standby by luck", scenario{ownClient: true, shown: 50}, evidence.Missing, "1m0s by 10s"},
		{
			"a program that may have missed a rare path", scenario{ownClient: true, partly: true, shown: 50, resolved: 55},
			evidence.Missing, "by 10s",
		},
		{"a program that copes with the primary", scenario{ownClient: true, shown: 50, resolved: 55}, evidence.Observed, ""},
		{"a check that is due by luck", scenario{shown: 10, resolved: 25, recovered: 30, detection: 45}, evidence.Missing, "1m0s by 7s"},
		{"a check that is always in time", scenario{shown: 10, resolved: 25, recovered: 30, detection: 30}, evidence.Observed, ""},
		{"name servers that are fast by luck", scenario{shown: 10, resolved: 25, recovered: 30, profile: "aws"}, evidence.Missing, "by 48s"},
		{"a program that misses a slow check", scenario{ownClient: true, detection: 65}, evidence.Missing, "1m0s by 25s"},
		{"a slow resolver", scenario{shown: 50, resolved: 70, recovered: 70}, evidence.Failed, "the resolver still gives"},
		{"a client that keeps its address", scenario{shown: 10, resolved: 20, recovered: never}, evidence.Failed, "still fail"},
		{"no health check", scenario{shown: never, resolved: never, recovered: never}, evidence.Failed, "the primary stays healthy"},
		{"a slow check", scenario{shown: 90, resolved: 90, recovered: 90, settles: 90}, evidence.Failed, "in time"},
		{"a broken standby", scenario{shown: 10, resolved: 20, recovered: never, brokenStandby: true}, evidence.Failed, "at policies"},
		{"a cache that hides a dead record", scenario{shown: never}, evidence.Failed, "the primary stays healthy"},
		{"a program that misses a dead record", scenario{shown: never, ownClient: true}, evidence.Missing, "luck"},
		{"a rare broken path", scenario{shown: never, resolved: never, ownClient: true, partly: true}, evidence.Missing, "luck"},
		{"a cached authorizer", scenario{shown: never, resolved: never, ownClient: true, stop: "authorizer"}, evidence.Failed, "postpone"},
		{"checks that never settle", scenario{settles: never}, evidence.Missing, "have not settled"},
		{"a client with a fallback", scenario{shown: never, resolved: never, ownClient: true}, evidence.Observed, ""},
		{"a kept connection", scenario{shown: never, resolved: never, ownClient: true, persistent: true}, evidence.Missing, "luck"},
	} {
		if got := test.scenario.play(); got.Status != test.want || !strings.Contains(got.Cause, test.cause) {
			t.Errorf("%s: the status is %v with the cause %q, want %v with %q", test.name, got.Status, got.Cause, test.want, test.cause)
		}
	}
}

func TestPhases(t *testing.T) {
	const s = staleness.Duration(time.Second)
	got := scenario{shown: 10, resolved: 25, recovered: 30}.play()
	want := Phases{Detection: 8 * s, NameServers: 2 * s, ResolverCache: 15 * s, ClientCache: 5 * s}
	if *got.Time != 30*s || *got.Phases != want {
		t.Errorf("recovery took %v in the phases %+v, want 30s in %+v", got.Time, *got.Phases, want)
	}
}

func TestSuccessesBehindAHangingRequestDoNotCount(t *testing.T) {
	var log requestLog
	finish := log.begin()
	log.begin()(nil)
	if got := len(log.since(time.Time{})); got != 0 {
		t.Errorf("%d requests count while the first hangs, want 0", got)
	}
	finish(errors.New("timeout"))
	if got := tallyOf(log.since(time.Time{})); got.failed != 1 || len(got.run) != 1 {
		t.Errorf("the tally is %+v, want a failure and then a success", got)
	}
}

// The path is broken for longer than the bound, and none of the client's few requests fails.
func TestOutageBetweenRequestsIsNoPass(t *testing.T) {
	for pause, want := range map[int]evidence.Status{0: evidence.Observed, 3: evidence.Missing} {
		r := scenario{shown: 65, resolved: 65, settles: 65, partly: true, ownClient: true, retried: 10, pause: pause}.play()
		if r.Status != want {
			t.Errorf("with pauses of %d s, got %s (%s), want %s", pause, r.Status, r.Cause, want)
		}
	}
}

// A program can print only successes while its requests to a withdrawn address hang.
func TestProgramMustResolveAgain(t *testing.T) {
	for perSecond, want := range map[activity]evidence.Status{
		{}:                           evidence.Observed,
		{lookups: 1, connections: 1}: evidence.Observed,
		{connections: 1}:             evidence.Missing,
	} {
		r := scenario{shown: 10, resolved: 25, ownClient: true, persistent: true, perSecond: perSecond}.play()
		if r.Status != want {
			t.Errorf("with %+v per second, got %s (%s), want %s", perSecond, r.Status, r.Cause, want)
		}
	}
}

func TestStallBeyondTheBoundIsNoPass(t *testing.T) {
	for stall, want := range map[int]evidence.Status{50: evidence.Observed, 70: evidence.Missing} {
		r := scenario{shown: 10, resolved: 25, ownClient: true, stall: stall}.play()
		if r.Status != want {
			t.Errorf("with a stall of %d s, got %s (%s), want %s", stall, r.Status, r.Cause, want)
		}
	}
}
