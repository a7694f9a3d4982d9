package staleness

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
)

// The histories in these tests last 10 seconds unless a test says otherwise, with a sample every 100 ms. The command starts at 1 s.
const (
	testInterval = 100 * time.Millisecond
	testLength   = 10_000
)

// behavior returns a place's response at a time in milliseconds. A line without an outcome is not recorded.
type behavior func(ms int) history.Line

func served(status int, version uint64, digest string) history.Line {
	value := history.Allowed
	if status == 403 {
		value = history.Denied
	}
	return history.Line{Kind: history.Request, Key: "GET /", Outcome: history.OK, Status: status, Value: value, Version: version, Digest: digest}
}

func resolved(address string) history.Line {
	l := history.Line{Kind: history.Resolve, Key: "api.example", Outcome: history.OK, Code: "NXDOMAIN"}
	if address != "" {
		l.Code, l.Values = "NOERROR", []string{address}
	}
	return l
}

// switching returns a place that gives one response before a time, and another one from then on.
func switching(at int, before, after history.Line) behavior {
	return func(ms int) history.Line {
		if ms < at {
			return before
		}
		return after
	}
}

func event(ms int64, l history.Line) history.Line {
	l.Call, l.Return = ms*1000, ms*1000
	return l
}

func committed(ms int64, version uint64, record string) history.Line {
	return event(ms, history.Line{Kind: history.Commit, Key: "write", Version: version, Values: []string{record}})
}

func play(places map[string]behavior, events ...history.Line) *ChangeTracker {
	return playFor(testLength, Expectation{}, places, events...)
}

func playFor(length int, expected Expectation, places map[string]behavior, events ...history.Line) *ChangeTracker {
	var edges []string
	for id := range places {
		if strings.HasPrefix(id, "edge") {
			edges = append(edges, id)
		}
	}
	c := NewChangeTracker(testInterval, edges, expected)
	c.Add(event(1000, history.Line{Kind: history.Command}))
	for _, l := range events {
		c.Add(l)
	}
	for ms := 0; ms <= length; ms += int(testInterval.Milliseconds()) {
		for id, place := range places {
			if l := place(ms); l.Outcome != "" {
				l.Target = id
				c.Add(event(int64(ms), l))
			}
		}
	}
	return c
}

func TestChange(t *testing.T) {
	open, closed := served(200, 1, "a"), served(403, 2, "b")
	deployed := []history.Line{committed(2000, 2, "stage")}
	prompt := switching(2000, open, closed)
	harmless := switching(2000, open, served(200, 2, "a"))
	pending := func(places ...string) history.Line {
		return event(2000, history.Line{Kind: history.Progress, Key: "api.example", Version: 2, Members: places})
	}
	for name, test := range map[string]struct {
		places map[string]behavior
		events []history.Line
		// longest and answers describe the longest window. code is the exit code for a bound of 4 s.
		longest time.Duration
		answers int
		code    int
		says    string
	}{
		"an edge is cut off": {
			places: map[string]behavior{"edge1": switching(7000, open, closed), "edge2": prompt}, events: deployed,
			longest: 4900 * time.Millisecond, answers: 50, code: 1, says: "4.9s, at edge1. That exceeds",
		},
		"within the bound": {
			places: map[string]behavior{"edge1": switching(3000, open, closed), "edge2": prompt}, events: deployed,
			longest: 900 * time.Millisecond, answers: 10, says: "within --max",
		},
		"all edges stay cut off": {
			places: map[string]behavior{"edge1": switching(0, open, open)}, events: deployed,
			longest: 8 * time.Second, answers: 81, code: 1, says: "at least 8s",
		},
		"no write": {places: map[string]behavior{"edge1": prompt}, code: 2, says: "wrote nothing"},
		"a write without effect, although an edge is cut off": {
			places: map[string]behavior{"edge1": switching(0, open, open), "edge2": harmless}, events: deployed,
			code: 2, says: "every answer stayed the same",
		},
		"an edge that denies because it is stale is not a change": {
			places: map[string]behavior{"edge1": switching(3000, open, served(403, 1, "c")), "edge2": harmless}, events: deployed,
			code: 2, says: "every answer stayed the same",
		},
		"the time counts from the deployment, not from the saved policy": {
			places:  map[string]behavior{"edge1": switching(6000, open, served(403, 3, "b"))},
			events:  []history.Line{committed(2000, 2, "rest-api"), committed(5000, 3, "stage")},
			longest: 900 * time.Millisecond, answers: 10,
		},
		"a cache outlives a later commit": {
			places: map[string]behavior{"edge1": func(ms int) history.Line {
				if ms < 5000 {
					return harmless(ms)
				}
				return switching(7000, served(200, 3, "a"), served(403, 3, "b"))(ms)
			}},
			events:  []history.Line{committed(2000, 2, "stage"), committed(5000, 3, "stage")},
			longest: 4900 * time.Millisecond, answers: 50, code: 1,
		},
		"a cache expires before a later commit": {
			places: map[string]behavior{"edge1": func(ms int) history.Line {
				return switching(9000, switching(7000, harmless(ms), closed)(ms), served(403, 3, "b"))(ms)
			}},
			events:  []history.Line{committed(2000, 2, "stage"), committed(9000, 3, "api-key")},
			longest: 4900 * time.Millisecond, answers: 50, code: 1,
		},
		"the backend starts to deny after a commit without effect": {
			places: map[string]behavior{"edge1": func(ms int) history.Line {
				return switching(4000, harmless(ms), closed)(ms)
			}},
			events:  []history.Line{committed(2000, 2, "rest-api")},
			longest: 1900 * time.Millisecond, answers: 20, code: 2, says: "take effect at once",
		},
		"a late report of the commit does not shorten the window": {
			places:  map[string]behavior{"edge1": switching(7000, open, closed), "edge2": prompt},
			events:  []history.Line{committed(6000, 2, "stage")},
			longest: 4900 * time.Millisecond, answers: 50, code: 1,
		},
		"a varying body does not end revoked access": {
			places: map[string]behavior{"edge2": prompt, "edge1": func(ms int) history.Line {
				return switching(7000, served(200, 1, strconv.Itoa(ms/3000)), closed)(ms)
			}},
			events: deployed, longest: 4900 * time.Millisecond, answers: 50, code: 1,
		},
		"a varying body is not a change": {
			places: map[string]behavior{"edge1": func(ms int) history.Line { return served(200, harmless(ms).Version, strconv.Itoa(ms)) }},
			events: deployed, code: 2,
		},
		"only the body changes": {
			places: map[string]behavior{"edge1": switching(2500, open, served(200, 2, "b"))}, events: deployed,
			longest: 400 * time.Millisecond, answers: 5,
		},
		"an edge dies with the old answer": {
			places: map[string]behavior{"edge1": switching(3000, open, history.Line{}), "edge2": prompt}, events: deployed,
			longest: 900 * time.Millisecond, answers: 10, code: 2, says: "edge1 stopped responding",
		},
		"an edge is silent while the bound passes": {
			places: map[string]behavior{"edge2": prompt, "edge1": func(ms int) history.Line {
				if ms < 3000 {
					return open
				}
				return switching(9000, history.Line{}, closed)(ms)
			}},
			events: deployed, longest: 900 * time.Millisecond, answers: 10, code: 2, says: "between 900ms and 7s",
		},
		"an edge is stuck at an intermediate answer": {
			places: map[string]behavior{
				"edge1": func(ms int) history.Line {
					return switching(4000, switching(2000, open, served(201, 2, ""))(ms), served(403, 3, ""))(ms)
				},
				"edge2": switching(2000, open, served(201, 2, "")),
			},
			events:  []history.Line{deployed[0], committed(4000, 3, "stage")},
			longest: 6 * time.Second, answers: 61, code: 1, says: "at least 6s, at edge2",
		},
		"an intermediate answer is not stale before its own replacement": {
			places: map[string]behavior{
				"edge1": func(ms int) history.Line {
					return switching(8200, switching(2000, open, served(201, 2, ""))(ms), served(403, 3, ""))(ms)
				},
			},
			events:  []history.Line{deployed[0], committed(8000, 3, "stage")},
			longest: 100 * time.Millisecond, answers: 2,
		},
		"an edge never responds": {
			places: map[string]behavior{"edge1": switching(0, open, history.Line{}), "edge2": prompt}, events: deployed,
			code: 2, says: "not proven",
		},
		"a name appears, on a fast clock": {
			places: map[string]behavior{
				"edge1":    harmless,
				"dns1-ns1": switching(3000, resolved(""), resolved("10.0.0.4")),
				"dns1-vpc": switching(0, resolved(""), resolved("10.0.0.4")),
			},
			events:  []history.Line{deployed[0], pending(), event(0, history.Line{Kind: history.DNSClock, Value: "60"})},
			longest: 54 * time.Second, answers: 10, code: 1,
		},
		"a frozen clock is advanced": {
			places: map[string]behavior{"edge1": harmless, "dns1-ns1": switching(6000, resolved(""), resolved("10.0.0.4"))},
			events: []history.Line{
				deployed[0], pending(),
				event(0, history.Line{Kind: history.DNSClock, Value: "0"}),
				event(3000, history.Line{Kind: history.DNSClock, Value: "0", Within: time.Minute.Microseconds()}),
			},
			longest: time.Minute, answers: 40, code: 1,
		},
		"a change of a name is lost": {
			places:  map[string]behavior{"edge1": harmless, "dns1-ns1": switching(0, resolved(""), resolved(""))},
			events:  []history.Line{deployed[0], pending("dns1-ns1")},
			longest: 8 * time.Second, answers: 81, code: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			length := testLength
			if test.code == 0 {
				// A pass needs a long run of new answers.
				length *= 2
			}
			r := playFor(length, Expectation{}, test.places, test.events...).Result()
			if w := r.LongestWindow(); time.Duration(w.Old) != test.longest || w.OldAnswers != test.answers {
				t.Errorf("the longest window is %+v, want %v with %d old answers", w, test.longest, test.answers)
			}
			wantVerdict(t, r.Judge(new(4*time.Second)), test.code, test.says)
		})
	}
}

func wantVerdict(t *testing.T, got evidence.Result, code int, says string) {
	t.Helper()
	if got.Status().ExitCode() != code || !strings.Contains(got.Summary(), says) {
		t.Errorf("got exit code %d and %q, want %d and %q", got.Status().ExitCode(), got.Summary(), code, says)
	}
}

func TestUnmeasurableBaseline(t *testing.T) {
	places := map[string]behavior{"edge1": switching(500, served(200, 1, ""), served(403, 1, ""))}
	if why := play(places).WhyUnmeasurable(); !strings.Contains(why, "edge1 responded with both 200 allowed and 403 denied") {
		t.Errorf("a varying answer: Unmeasurable() = %q", why)
	}
	places["edge1"] = switching(0, history.Line{}, served(403, 1, ""))
	if why := playFor(testLength, Expectation{Status: 403}, places).WhyUnmeasurable(); !strings.Contains(why, "already responds with 403") {
		t.Errorf("an expected old answer: Unmeasurable() = %q", why)
	}
}

func TestChartEscapesText(t *testing.T) {
	r := Result{Questions: []Question{{Text: "GET /<b>", Changed: true, Windows: []Window{{Place: "edge1", State: Changed, Old: 1e9, NewAfter: 2e9}}}}}
	if svg := r.RenderSVG(nil); strings.Contains(svg, "<b>") || !strings.Contains(svg, "GET /&lt;b&gt;") {
		t.Errorf("the chart does not escape the request:\n%s", svg)
	}
}

// The command checks the caches only after a success.
func TestResultEndsInSuccess(t *testing.T) {
	for class, want := range map[requestclass.Class]bool{requestclass.Served: true, requestclass.Failed: false} {
		line := served(200, 1, "a")
		line.Class = class
		if got := play(map[string]behavior{"edge1": func(int) history.Line { return line }}).Result().EndsInSuccess(); got != want {
			t.Errorf("after a response of the class %s, EndsInSuccess() = %t", class, got)
		}
	}
}
