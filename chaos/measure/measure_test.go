package measure

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
)

var epoch = time.Unix(1e9, 0)

// step returns a fault between two seconds of a run.
func step(from, to float64) Step {
	at := func(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }
	return Step{Start: at(from), End: at(from), Cleared: at(to)}
}

// response describes the requests that are sent at one time. The zero value is one success after 10 ms.
type response struct {
	extraMs, retries int64
	fails            bool
}

// observe returns the effect of a fault from 5 s to 10 s on a client that sends a request every 100 ms for 20 s.
func observe(respond func(ms int64) response) ServiceEffect {
	return record(respond).Summary([]Step{step(5, 10)}).Effects[0].Services[0]
}

func record(respond func(ms int64) response) *Set { return recordAt("edge1", false, respond) }

func recordAt(target string, isUntimed bool, respond func(ms int64) response) *Set {
	s := &Set{Epoch: epoch}
	for ms := int64(50); ms < 20_000; ms += 100 {
		r := respond(ms)
		line := history.Line{Kind: history.UserRequest, Target: target, IsUntimed: isUntimed, Outcome: history.OK, Status: 200}
		line.Call = 1000 * ms
		line.Return = 1000 * (ms + 10 + r.extraMs)
		if r.fails {
			line.Outcome = history.Failed
		}
		for range 1 + r.retries {
			s.Add(line)
		}
	}
	return s
}

func failing(from, to int64) func(int64) response {
	return func(ms int64) response { return response{fails: ms >= from && ms < to} }
}

func stalled(from, to int64) func(int64) response {
	return func(ms int64) (r response) {
		if ms >= from && ms < to {
			r.extraMs = to - ms
		}
		return r
	}
}

func slowed(from, to, extraMs int64) func(int64) response {
	return func(ms int64) (r response) {
		if ms >= from && ms < to {
			r.extraMs = extraMs
		}
		return r
	}
}

// partlySlowed delays one request in every period.
func partlySlowed(from, to, period int64) func(int64) response {
	return func(ms int64) (r response) {
		if ms >= from && ms < to && (ms-from)%period < 100 {
			r.extraMs = 500
		}
		return r
	}
}

// silent sends no requests for a while.
func silent(from, to int64) func(int64) response {
	return func(ms int64) (r response) {
		if ms >= from && ms < to {
			r.retries = -1
		}
		return r
	}
}

func both(first, second func(int64) response) func(int64) response {
	return func(ms int64) response {
		a, b := first(ms), second(ms)
		return response{extraMs: a.extraMs + b.extraMs, retries: a.retries + b.retries, fails: a.fails || b.fails}
	}
}

func TestRecovery(t *testing.T) {
	for _, test := range []struct {
		name    string
		respond func(int64) response
		want    string
	}{
		{"no effect", failing(0, 0), "unaffected"},
		{"errors until a failover", failing(5000, 6500), "1.56s"},
		{"waiting until a failover", stalled(5000, 6500), "1.51s"},
		{"errors that outlive the fault", failing(5000, 13_000), "8.06s (3.06s after the fault)"},
		{"errors that begin late", failing(8000, 9000), "4.06s"},
		{"errors to the end", failing(5000, 20_000), "not within 14.95s"},
		{"a few successes at the end", failing(5000, 19_500), "not within 14.56s"},
		{"an unrelated hiccup", stalled(14_000, 14_400), "unaffected"},
		{"errors before the fault", failing(1000, 2000), "unaffected"},
		{"a small slowdown", slowed(5000, 10_000, 80), "unaffected"},
		{"a slowdown", slowed(5000, 8000, 150), "3.06s"},
		{"a slow third that chance hides at first", partlySlowed(6200, 10_000, 300), "4.96s"},
		{"a hiccup during the fault", stalled(7000, 7700), "unaffected"},
		{"two hiccups during the fault", partlySlowed(6500, 10_000, 2000), "unaffected"},
		{"a hiccup after a slow third", both(partlySlowed(6200, 10_000, 300), stalled(14_000, 14_400)), "4.96s"},
		{"a slowdown after slow errors", both(both(failing(0, 2000), slowed(0, 2000, 900)), slowed(5000, 8000, 150)), "3.06s"},
		{"slow requests without earlier ones", both(silent(0, 5000), slowed(0, 20_000, 300)), "unaffected"},
		{"a slowdown to the end", slowed(5000, 20_000, 300), "not within 15.26s"},
		{"two requests", silent(5200, 20_000), "too few requests"},
		{"requests only after the fault", silent(5000, 12_000), "too few requests"},
		{"requests only late in the fault", silent(5000, 8000), "too few requests"},
	} {
		if got := observe(test.respond).Recovery.String(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestRetryStormOutlivesItsTrigger(t *testing.T) {
	effect := observe(func(ms int64) response {
		switch {
		case ms < 5000:
			return response{}
		case ms < 10_000:
			return response{extraMs: 490, fails: ms%200 == 50}
		}
		return response{retries: 3, fails: true}
	})
	for period, want := range map[experiment.Period][3]float64{
		experiment.PeriodBefore: {10, 0, 10},
		experiment.PeriodDuring: {10, 50, 500},
		experiment.PeriodAfter:  {40, 100, 10},
	} {
		f := effect.Periods[period]
		got := [3]float64{*f.Rate, *f.ErrorPercent, calls.Milliseconds(time.Duration(f.P50.Time))}
		for i := range got {
			if math.Abs(got[i]-want[i]) > 0.025*want[i] {
				t.Errorf("%s: the rate, the errors and the median are %v, want %v", period, got, want)
			}
		}
		if hasP99 := f.P99 != nil; hasP99 != (period == experiment.PeriodAfter) {
			t.Errorf("%s: the p99 of %d requests is %v", period, f.Requests, f.P99)
		}
	}
}

func TestPeriodsOfSeveralFaults(t *testing.T) {
	window := func(from, to int64) calls.Window { return calls.Window{From: from * 1e6, To: to * 1e6} }
	for _, test := range []struct {
		name  string
		steps []Step
		// before and after belong to the second step.
		before, after calls.Window
	}{
		{"apart", []Step{step(2, 4), step(6, 8), step(9, 10)}, window(4, 6), window(8, 9)},
		{"inside another", []Step{step(2, 20), step(6, 8)}, window(2, 6), window(8, 20)},
		{"together", []Step{step(2, 5), step(2.01, 4.99), step(9, 10)}, window(0, 2), window(5, 9)},
		{"back to back", []Step{step(2, 4.02), step(4, 6.02), step(6, 8)}, window(0, 2), calls.Window{}},
	} {
		got := (&Set{Epoch: epoch}).Faults(test.steps)[1].Periods
		if !reflect.DeepEqual(got[experiment.PeriodBefore], test.before) || !reflect.DeepEqual(got[experiment.PeriodAfter], test.after) {
			t.Errorf("%s: got %v, want %v before and %v after", test.name, got, test.before, test.after)
		}
	}
}

func TestOwnRequestsUnderUnseenFault(t *testing.T) {
	for text, want := range map[string]bool{"links clients edge1 delay 100ms": true, "disk edge1 slow 1s": false} {
		s := &Set{Epoch: epoch}
		s.Add(history.Line{Kind: history.Fault, Call: 5e6, Value: text, Members: []string{"edge1"}})
		s.Add(history.Line{Kind: history.UserRequest, Target: "edge1", Outcome: history.OK, Status: 200, Call: 6e6, Return: 6e6})
		if got := s.Summary([]Step{step(5, 10)}).Effects[0].Services[0].IsIncomplete; got != want {
			t.Errorf("%s: IsIncomplete = %v, want %v", text, got, want)
		}
	}
}

func TestRecoveryAmongSeveralFaults(t *testing.T) {
	slowing := step(2, 15)
	slowing.Slows = true
	for name, c := range map[string]struct {
		first   Step
		respond func(int64) response
		want    string
	}{
		"errors of the next fault":       {step(2, 5), failing(8000, 9000), "unaffected"},
		"errors of an inner fault":       {step(2, 15), failing(8000, 9000), "unaffected"},
		"a recovery before that fault":   {step(2, 15), failing(2000, 3500), "1.56s"},
		"a recovery during that fault":   {step(2, 15), failing(2000, 9000), "7.06s"},
		"requests that still hang":       {step(2, 15), stalled(2500, 9000), "7.01s"},
		"a slow background":              {slowing, slowed(2000, 15_000, 1500), "see the later faults"},
		"a slowdown with errors":         {slowing, failing(2000, 3500), "1.56s"},
		"a slowdown with brief errors":   {slowing, failing(2000, 2300), "360ms"},
		"a slowdown that stops requests": {slowing, stalled(2000, 5000), "3.01s"},
	} {
		effects := record(c.respond).Summary([]Step{c.first, step(8, 12)}).Effects
		if got := effects[0].Services[0].Recovery.String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAnswer(t *testing.T) {
	everyFifth := func(r response) func(int64) response {
		return func(ms int64) response {
			if ms > 5000 && ms < 10_000 && ms%500 == 50 {
				return r
			}
			return response{}
		}
	}
	for want, respond := range map[string]func(int64) response{
		"Your requests were not affected.":                                    failing(0, 0),
		"Your requests stopped for 4.96s, and 49 of 50 hung for up to 4.96s.": stalled(5000, 10_000),
		"Your requests slowed from 10ms to 50ms.":                             slowed(5000, 10_000, 40),
		"10 of your 50 requests took longer than usual, up to 310ms.":         everyFifth(response{extraMs: 300}),
		"Your requests kept succeeding, and the slowest took 310ms.":          slowed(7000, 7100, 300),
		"1 of your 50 requests hung for up to 2.01s.":                         slowed(7000, 7100, 2000),
		"The effect on your requests could not be measured.":                  silent(5000, 12_000),

		`At the edges, 15 of your 200 requests failed. Under "": Your requests stopped for 1.51s, and 15 of 50 failed.`: failing(5000, 6500),

		`At the edges, 10 of your 200 requests failed. Under "": 10 of 50 requests failed.`: everyFifth(response{fails: true}),

		`At the edges, 80 of your 200 requests failed. Under "": Your requests stopped for 8.01s, and 80 of 81 failed. ` +
			"They recovered only 3.06s after the fault. Of the failures, 50 came during the fault and 30 after it.": failing(5000, 13_000),
	} {
		if got := strings.Join(record(respond).Summary([]Step{step(5, 10)}).Answer(), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnswerQuotesTheMedianOfTheTable(t *testing.T) {
	summary := record(func(ms int64) response {
		if ms < 10_000 {
			return slowed(5000, 10_000, 600)(ms)
		}
		return slowed(10_000, 17_000, 200)(ms)
	}).Summary([]Step{step(5, 10)})
	want := fmt.Sprintf("slowed from 10ms to %v", summary.Effects[0].Services[0].Periods[experiment.PeriodDuring].P50)
	if got := summary.Answer()[0]; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPercentilesAmongFailures(t *testing.T) {
	var stats calls.Stats
	for _, outcome := range []history.Outcome{history.OK, history.OK, history.OK, history.Failed} {
		stats.Add(history.Line{Outcome: outcome, Return: 1000})
	}
	if f := figuresOf(stats); f.P50 != nil || f.ErrorPercent != nil {
		t.Errorf("four requests gave the figures %+v", f)
	}
	stats.Add(history.Line{Outcome: history.Failed})
	if f := figuresOf(stats); f.P50.String() != "1ms" || f.Max.String() != "failed" || *f.ErrorPercent != 40 {
		t.Errorf("got the median %v, the maximum %v and %g%% errors, want 1ms, failed and 40%%", f.P50, f.Max, *f.ErrorPercent)
	}
}

func TestStalestPlaceCounts(t *testing.T) {
	s := &Set{Epoch: epoch}
	s.Add(history.Line{Kind: history.Write, Target: "n1", Outcome: history.OK, Call: 6e6, Return: 6e6, Version: 2})
	for edge, freshAt := range map[string]int64{"edge1": 7e6, "edge2": 9e6, "edge3": 8e6} {
		for at := int64(0); at < 12e6; at += 1e5 {
			s.Add(history.Line{Kind: history.Invoke, Target: edge, Outcome: history.OK, Call: at, Return: at, Version: uint64(1 + at/freshAt)})
		}
	}
	summary := s.StalenessIn(experiment.PeriodDuring, 5e6, 10e6)
	if got := worstStaleness(summary, history.Edges); got.Place != "edge2" || time.Duration(got.Time).Round(time.Second) != 3*time.Second {
		t.Errorf("got %v, want 3s at edge2", got)
	}
	if got := worstStaleness(summary, history.DNS); got != nil {
		t.Errorf("DNS got the staleness %v of an edge", got)
	}
}

func TestTableOmitsEmptyColumns(t *testing.T) {
	heading := record(silent(12_000, 20_000)).Summary([]Step{step(5, 10)}).Effects[0].Table()[0]
	if want := []string{"Clients", "Period", "Requests", "Rate", "Errors", "p50", "Max", "Recovery"}; !slices.Equal(heading, want) {
		t.Errorf("got %v, want %v", heading, want)
	}
}

func TestEarlierSlownessIsNoProofOfNoEffect(t *testing.T) {
	got := record(slowed(0, 10_000, 400)).Summary([]Step{step(5, 10)}).Answer()
	if want := "The effect on your requests could not be measured."; !slices.Equal(got, []string{want}) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnswerAboutAProgram(t *testing.T) {
	for _, c := range []struct {
		respond   func(int64) response
		isUntimed bool
		want      string
	}{
		{failing(0, 0), false, "None of your 200 requests failed."},
		{failing(5000, 9100), false, "41 of your 200 requests failed, for 4.01s."},
		{failing(5000, 20_000), true, "150 of your 200 requests failed, for 14.91s. They had not recovered 9.96s after the fault. " +
			"Of the failures, 50 came during the fault and 100 after it."},
		{failing(4000, 6000), false, `20 of your 200 requests failed, 10 of them before any fault. ` +
			`Under "a": 10 of 50 requests failed, for 910ms.`},
		{slowed(5000, 10_000, 40), false, "None of your 200 requests failed, but they slowed from 10ms to 50ms."},
		{stalled(5000, 10_000), false, "None of your 200 requests failed, but 49 took longer than usual, up to 4.96s."},
		{stalled(5000, 10_000), true, "None of your 200 requests failed, but up to 4.96s passed between two results."},
		{slowed(7000, 7100, 300), false, "None of your 200 requests failed, and the slowest success took 310ms."},
		{silent(5000, 12_000), false, "None of your 130 requests failed, but the fault affected too few of them to show its effect."},
	} {
		only := step(5, 10)
		only.Fault = "a"
		summary := recordAt(history.AtClient, c.isUntimed, c.respond).Summary([]Step{only})
		if got := strings.Join(summary.Answer(), " "); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
		if heading := summary.Effects[0].Table()[0]; slices.Contains(heading, "p50") == c.isUntimed {
			t.Errorf("%s: the table has the columns %v", c.want, heading)
		}
	}
}

func TestAnswerCountsEachFailureOnce(t *testing.T) {
	named := func(name string, from, to float64) Step {
		s := step(from, to)
		s.Fault = name
		return s
	}
	for _, c := range []struct {
		endOfFirst float64
		respond    func(int64) response
		want       string
	}{
		{12, failing(2000, 3000), `Under "a": Your requests stopped for 1.01s, and 10 of 60 failed.`},
		{12, failing(8000, 9000), `Under "a" and "b": Your requests stopped for 1.01s, and 10 of 40 failed.`},
		{12, failing(2000, 9000), `Under "a" and "b": Your requests stopped for 7.01s, and 70 of 100 failed.`},
		{16, failing(8000, 14_000), `Under "a" and "b": Your requests stopped for 6.01s, and 60 of 61 failed.`},
		{5, failing(8000, 9000), `Under "b": Your requests stopped for 1.01s, and 10 of 40 failed.`},
		{5, failing(2000, 9000), `Under "a" and "b": Your requests stopped for 7.01s, and 70 of 100 failed.`},
	} {
		got := record(c.respond).Summary([]Step{named("a", 2, c.endOfFirst), named("b", 8, 12)}).Answer()
		if len(got) != 2 || !strings.HasPrefix(got[1], c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAnswerHasOneTotalAndItsParts(t *testing.T) {
	total := regexp.MustCompile(`(\d+) of your 200 requests failed`)
	part := regexp.MustCompile(`(\d+) of (them before|\d+ (requests )?failed)`)
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 6))
		outage := func() func(int64) response {
			from := r.Int64N(19_000)
			return failing(from, from+100+r.Int64N(5000))
		}
		second := 6 + 8*r.Float64()
		steps := []Step{step(3, 6), step(second, second+2)}
		target := []string{history.AtClient, "edge1"}[seed%2]
		answer := strings.Join(recordAt(target, false, both(outage(), outage())).Summary(steps).Answer(), " ")
		sum := 0
		for _, match := range part.FindAllStringSubmatch(answer, -1) {
			count, _ := strconv.Atoi(match[1])
			sum += count
		}
		if totals := total.FindAllStringSubmatch(answer, -1); len(totals) != 1 || totals[0][1] != strconv.Itoa(sum) {
			t.Errorf("seed %d: the parts add up to %d in %q", seed, sum, answer)
		}
	}
}

func TestUnseenRequestsGetNoFigures(t *testing.T) {
	s := record(failing(5000, 6000))
	s.Add(history.Line{Kind: history.Fault, Call: 2e6, Value: "process edge2 kill", Members: []string{"edge2"}})
	summary := s.Summary([]Step{step(5, 10)})
	during := summary.Effects[0].Services[0].Periods[experiment.PeriodDuring]
	if during.P50 != nil || during.ErrorPercent != nil || !summary.LacksUserRequests() ||
		!strings.Contains(summary.Answer()[1], "could not be") {
		t.Errorf("got the figures %+v and the answer %q, want none", during, summary.Answer())
	}
}

func TestAnswersAboutUnusualRuns(t *testing.T) {
	exited := func(s *Set) *Set {
		s.Add(history.Line{Kind: history.ClientEnd, Error: "exit status 1"})
		return s
	}
	atClient := func(respond func(int64) response) *Set { return recordAt(history.AtClient, false, respond) }
	slowAndFailing := both(slowed(5000, 10_000, 40), failing(6000, 6100))
	slowAndHanging := both(slowed(5000, 10_000, 40), slowed(5000, 5100, 3000))
	five := []Step{step(3, 4), step(6, 7), step(9, 10), step(12, 13), step(15, 16)}
	everyThirdSecond := func(ms int64) response { return response{fails: ms%3000 == 50} }
	lasting := step(5, 10)
	lasting.Cleared = time.Time{}
	one := []Step{step(5, 10)}
	slowdown := step(2, 12)
	slowdown.Slows = true
	for want, summary := range map[string]Summary{
		"Your program exited after 50 successes.":    exited(atClient(silent(5000, 20_000))).Summary(one),
		"10 of your 200 requests failed, for 910ms.": exited(atClient(failing(5000, 6000))).Summary(one),
		"1 of your 200 requests failed, and they":    atClient(slowAndFailing).Summary(one),
		`"" and 2 more faults`:                       record(failing(5000, 6000)).Summary(slices.Repeat(one, 5)),
		"and 1 of 50 hung for up to 3.05s":           record(slowAndHanging).Summary(one),
		"Clients noticed none of the 5 faults":       atClient(failing(0, 0)).Summary(five),
		"The report has the effects of the later":    record(everyThirdSecond).Summary(five),
		"10 of your 200 requests failed.":            atClient(failing(0, 1000)).Summary(nil),
		"stopped for 14.91s, and 150 of 150 failed.": record(failing(5000, 20_000)).Summary([]Step{lasting}),
		"stopped for 1.01s, and 10 of 150 failed.":   record(failing(5000, 6000)).Summary([]Step{lasting}),
		"stopped for 1.91s, and 20 of 20 failed.":    record(both(failing(5000, 7000), silent(7000, 20_000))).Summary(one),
		"1 of 50 requests failed.":                   record(both(silent(0, 5000), failing(7000, 7100))).Summary(one),
		"They recovered only 3.06s after":            record(slowed(5000, 13_000, 150)).Summary(one),
		"Some were still slower 10.11s after":        record(slowed(5000, 20_000, 150)).Summary(one),
		`Under "": Your requests slowed`:             record(slowed(2000, 12_000, 300)).Summary([]Step{slowdown, step(8, 12)}),
		`and "": Your requests slowed from 10ms`:     record(slowed(2000, 12_000, 40)).Summary([]Step{slowdown, step(8, 12)}),
	} {
		if got := strings.Join(summary.Answer(), " "); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// An edge is killed and restored, while the measured fault lasts from 5 s to 10 s.
func TestOnlyAnOverlappingFaultHidesRequests(t *testing.T) {
	kill := func(second int64) history.Line {
		return history.Line{Kind: history.Fault, Key: "k", Call: second * 1e6, Value: "process edge2 kill", Members: []string{"edge2"}}
	}
	heal := func(key string, second int64) history.Line {
		return history.Line{Kind: history.Healed, Key: key, Call: second * 1e6}
	}
	for name, c := range map[string]struct {
		lines  []history.Line
		target string
		want   bool
	}{
		"before":             {[]history.Line{kill(1), heal("k", 2)}, "edge1", false},
		"after":              {[]history.Line{kill(12)}, "edge1", false},
		"until the middle":   {[]history.Line{kill(1), heal("k", 7)}, "edge1", true},
		"another fault ends": {[]history.Line{kill(1), heal("other", 2)}, "edge1", true},
		"a second time":      {[]history.Line{kill(1), heal("k", 2), kill(3)}, "edge1", true},
		"a program reports":  {[]history.Line{kill(1)}, history.AtClient, false},
	} {
		s := recordAt(c.target, false, failing(0, 0))
		s.Add(history.Line{Kind: history.Invoke, Target: history.Edges, ViaService: true, Outcome: history.OK})
		for _, line := range c.lines {
			s.Add(line)
		}
		summary := s.Summary([]Step{step(5, 10)})
		if load := summary.Effects[0].Services[1]; summary.LacksUserRequests() != c.want || load.IsIncomplete || load.IsAtClient {
			t.Errorf("%s: got %v and the built-in load %+v, want %v", name, summary.LacksUserRequests(), load, c.want)
		}
	}
}

func TestFaultLastsUntilItsOwnEnd(t *testing.T) {
	s := &Set{Epoch: epoch}
	s.Add(history.Line{Kind: history.Healed, Key: "k", Call: 2e6})
	s.Add(history.Line{Kind: history.Fault, Key: "k", Call: 5e6})
	s.Add(history.Line{Kind: history.Healed, Key: "other", Call: 11e6})
	s.Add(history.Line{Kind: history.Healed, Key: "k", Call: 12e6})
	if got := s.Faults([]Step{step(5, 10)})[0].During().To; got != 12e6 {
		t.Errorf("the fault ends at %d µs, want 12 s", got)
	}
}

func TestRunWithoutRequestsHasNoAnswer(t *testing.T) {
	if summary := (&Set{Epoch: epoch}).Summary([]Step{step(2, 4), step(6, 8)}); len(summary.Answer()) > 0 || summary.LacksUserRequests() {
		t.Errorf("got the answer %q", summary.Answer())
	}
}

func TestOnlyTheLoadRests(t *testing.T) {
	samples := record(silent(5000, 15_000)).Calls.SamplesOf(calls.Own)
	for mayRest, want := range map[bool]float64{false: 5, true: 10} {
		if got := *rateIn(calls.Window{To: Ongoing}, samples, mayRest); math.Round(got) != want {
			t.Errorf("got %g requests per second, want %g", got, want)
		}
	}
}

func TestWorstReading(t *testing.T) {
	dip, peak := Spread{Lowest: 1, Calm: 8, Highest: 9}, Spread{Lowest: 1, Calm: 2, Highest: 9}
	if got, want := [3]float64{dip.Worst(true), dip.Worst(false), peak.Worst(true)}, [3]float64{1, 9, 9}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
