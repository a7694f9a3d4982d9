package staleness

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

// TestJudge covers the results that look like a change, and must not pass unless the change is the intended one.
func TestJudge(t *testing.T) {
	open := served(200, 1, "a")
	stillOpen := served(200, 2, "a")
	denied := served(403, 2, "b")
	newBody := served(200, 2, "b")
	wantedBody := newBody
	wantedBody.Matched = true
	// after returns an edge that receives the commit at 2 s, and then behaves as given.
	after := func(then behavior) behavior {
		return func(ms int) history.Line { return switching(2000, open, then(ms))(ms) }
	}
	always := func(l history.Line) behavior { return after(switching(0, l, l)) }
	// mostly returns an edge whose every 14th response is the exception.
	mostly := func(usual, exception history.Line) behavior {
		return after(func(ms int) history.Line {
			if ms%1400 == 0 {
				return exception
			}
			return usual
		})
	}
	connected := history.Line{Kind: history.Connect, Outcome: history.OK}
	refused := history.Line{Kind: history.Connect, Outcome: history.Failed}
	closing := switching(2500, connected, refused)
	staying := switching(0, connected, connected)
	type places = map[string]behavior
	throttled := history.Line{Kind: history.Request, Outcome: history.OK, Status: 429, Value: history.Throttled, Version: 2}
	for name, test := range map[string]struct {
		places   places
		expected Expectation
		config   Configuration
		code     int
		says     string
	}{
		"a revocation": {places: places{"edge1": always(denied)}, expected: Expectation{Status: 403}},
		"another status": {
			places: places{"edge1": always(served(500, 2, ""))}, expected: Expectation{Status: 403}, code: 1, says: "instead of 403",
		},
		"an unintended error": {places: places{"edge1": always(served(502, 2, ""))}, code: 2, says: "is an error"},
		"an intended error":   {places: places{"edge1": always(served(502, 2, ""))}, expected: Expectation{Status: 502}},
		"a Deny that misses": {
			places: places{"edge1": always(newBody)}, config: Configuration{AccessChanged: true}, code: 2, says: "still allowed",
		},
		"an expected Deny fails": {
			places: places{"edge1": always(newBody)}, expected: Expectation{Status: 403}, code: 1, says: "instead of 403",
		},
		"errors before the new answer": {
			places: places{"edge1": func(ms int) history.Line {
				return switching(2000, switching(1500, open, served(500, 1, ""))(ms), wantedBody)(ms)
			}},
			expected: Expectation{Body: "b"}, code: 2, says: "--accept failed-requests",
		},
		"an expected body": {places: places{"edge1": always(wantedBody)}, expected: Expectation{Body: "b"}},
		"another body":     {places: places{"edge1": always(newBody)}, expected: Expectation{Body: "c"}, code: 1},
		"an error with the expected body": {
			places:   places{"edge1": always(history.Line{Kind: history.Request, Outcome: history.OK, Status: 404, Version: 2, Matched: true})},
			expected: Expectation{Body: "b"}, code: 2, says: "is an error",
		},
		"a refusal with the expected status": {
			places: places{
				"edge1": always(history.Line{
					Kind: history.Request, Outcome: history.OK, Status: 204, Value: history.Rejected, Class: requestclass.Denied, Version: 2,
				}),
			},
			expected: Expectation{Status: 204}, code: 2, says: "refuse the request",
		},
		"a backend's error with the expected status": {
			places: places{
				"edge1": always(history.Line{
					Kind: history.Request, Outcome: history.OK, Status: 204, Value: history.Allowed, Class: requestclass.Failed, Version: 2,
				}),
			},
			expected: Expectation{Status: 204}, code: 2, says: "The backend fails",
		},
		"a canary keeps access": {
			places: places{"edge1": mostly(denied, stillOpen)}, config: Configuration{CanaryPercent: 93}, code: 1, says: "canary gets 93%",
		},
		"a backend keeps access": {places: places{"edge1": mostly(newBody, stillOpen)}, code: 1, says: "keeps returning"},
		"a rare canary is not ruled out": {
			places: places{"edge1": always(denied)}, config: Configuration{CanaryPercent: 0.1}, code: 2, says: "of the 13809",
		},
		"a rate limit":       {places: places{"edge1": mostly(denied, served(429, 2, ""))}, code: 2, says: "alternates"},
		"the edges disagree": {places: places{"edge1": always(denied), "edge2": always(served(404, 2, ""))}, code: 2, says: "different"},
		"a quota runs out": {
			places: places{"edge1": after(switching(3000, stillOpen, throttled))}, config: Configuration{Cached: true},
			expected: Expectation{Status: 429}, code: 2, says: "own requests",
		},
		"a token expires": {
			places: places{"edge1": after(switching(3000, stillOpen, denied))}, config: Configuration{Cached: true, AuthorizerCached: true},
			expected: Expectation{Status: 403}, code: 2, says: "some time after",
		},
		"another authorizer takes over": {
			places: places{"edge1": after(switching(3000, stillOpen, denied))},
			config: Configuration{AuthorizerCached: true, AuthorizersChanged: true}, expected: Expectation{Status: 403},
		},
		"a limit of zero":     {places: places{"edge1": always(throttled)}, expected: Expectation{Status: 429}},
		"a later coincidence": {places: places{"edge1": after(switching(3000, stillOpen, newBody))}, code: 2, says: "some time after"},
		"a cache expires":     {places: places{"edge1": after(switching(3000, stillOpen, newBody))}, config: Configuration{Cached: true}},
		"a silent edge": {
			places: places{"edge1": always(denied), "edge2": switching(0, open, history.Line{})}, code: 2, says: "never",
		},
		"a change before the commit": {
			places: places{"edge1": func(ms int) history.Line {
				return switching(2000, switching(1300, open, served(403, 1, "b"))(ms), denied)(ms)
			}},
			expected: Expectation{Status: 403}, code: 2, says: "before the edges had",
		},
		"connections are blocked": {
			places: places{"edge1": always(stillOpen), "a": closing}, config: Configuration{Blocked: []string{"a"}}, says: "by 400ms, at a",
		},
		"one address stays open": {
			places: places{"edge1": always(stillOpen), "a": closing, "b": staying}, config: Configuration{Blocked: []string{"a"}},
			code: 1, says: "still allow connections to b",
		},
		"an edge still accepts": {
			places: places{"edge1": always(denied), "a": staying}, config: Configuration{Blocked: []string{"a"}},
			code: 2, says: "still came from a",
		},
		"connections fail without a rule": {places: places{"edge1": always(denied), "a": closing}, code: 2, says: "rules allow them"},
		"no rule blocks": {
			places: places{"edge1": always(stillOpen), "a": closing}, expected: Expectation{Blocked: true}, code: 1, says: "still allow",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := playFor(2*testLength, test.expected, test.places, committed(2000, 2, "stage"))
			c.SetConfiguration(test.config)
			wantVerdict(t, c.Result().Judge(nil), test.code, test.says)
		})
	}
}

func TestRemovedMethodProvesNoRevocation(t *testing.T) {
	places := map[string]behavior{"edge1": switching(2000, served(200, 1, "a"), served(403, 2, "b"))}
	c := playFor(2*testLength, Expectation{Status: 403}, places, committed(2000, 2, "stage"))
	c.SetConfiguration(Configuration{AccessChanged: true, MethodRemoved: true})
	wantVerdict(t, c.Result().Judge(nil), 2, "no longer exists")
}

func TestMisspeltNameIsMissingEvidence(t *testing.T) {
	for address, wantCode := range map[string]int{"10.0.0.4": 0, "": 2} {
		r := playFor(2*testLength, Expectation{}, map[string]behavior{
			"edge1":    switching(2000, served(200, 1, "a"), served(403, 2, "b")),
			"dns1-vpc": switching(0, resolved(address), resolved(address)),
		}, committed(2000, 2, "stage")).Result()
		verdict := r.Judge(nil)
		r.RequireNames(&verdict, []string{"api.example"})
		if got := verdict.Status().ExitCode(); got != wantCode {
			t.Errorf("a name with the address %q: got exit code %d (%s), want %d", address, got, verdict.Summary(), wantCode)
		}
	}
}

func TestChangeOfANameMustBeComplete(t *testing.T) {
	moves := switching(2000, resolved("10.0.0.4"), resolved("10.0.0.5"))
	keeps := func(address string) behavior { return switching(0, resolved(address), resolved(address)) }
	ipv6 := func(at int) behavior {
		return func(ms int) history.Line {
			l := switching(at, resolved("fd00::4"), resolved("fd00::5"))(ms)
			l.IPv6 = true
			return l
		}
	}
	for name, test := range map[string]struct {
		client, other behavior
		code          int
		says          string
	}{
		"a private zone":                  {client: moves, other: keeps("")},
		"another answer outside":          {client: moves, other: keeps("192.0.2.1")},
		"the client uses another zone":    {client: keeps("10.9.9.9"), other: moves, code: 2, says: "client still answers"},
		"the client lacks the zone":       {client: keeps(""), other: moves, code: 2, says: "with NXDOMAIN"},
		"another zone keeps the address":  {client: moves, other: keeps("10.0.0.4"), code: 2, says: "other still answers"},
		"both types change":               {client: moves, other: ipv6(2000)},
		"the AAAA records change late":    {client: moves, other: ipv6(8000), code: 1, says: "exceeds --max"},
		"the AAAA records were forgotten": {client: moves, other: ipv6(2 * testLength), code: 2, says: "AAAA records did not"},
	} {
		t.Run(name, func(t *testing.T) {
			edge := switching(2000, served(200, 1, "a"), served(200, 2, "a"))
			r := play(map[string]behavior{"edge1": edge, "client": test.client, "other": test.other}, committed(2000, 2, "zone")).Result()
			r.clientResolvers = []string{"client"}
			verdict := r.Judge(new(time.Second))
			r.RequireNames(&verdict, []string{"api.example"})
			wantVerdict(t, verdict, test.code, test.says)
		})
	}
}

func TestKeptAddresses(t *testing.T) {
	q := Question{Windows: []Window{
		{State: Changed, Before: "10.0.0.4 10.0.0.5", After: "10.0.0.5 10.0.0.6"},
		{State: Unchanged, Before: "192.0.2.1", After: "192.0.2.1"},
	}}
	if got := q.keptAddresses(); len(got) != 1 || got[0] != "10.0.0.5" {
		t.Errorf("the kept addresses are %q, want only 10.0.0.5", got)
	}
}
