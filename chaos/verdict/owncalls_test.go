package verdict

import (
	"testing"

	"github.com/posternhq/postern/chaos/usertraffic"
)

// requestsAt returns requests of one length that begin at the given seconds.
func requestsAt(length float64, starts ...float64) (periods []usertraffic.Period) {
	for _, start := range starts {
		periods = append(periods, between(start, start+length))
	}
	return periods
}

// every returns the multiples of an interval below 6 seconds.
func every(interval float64) (starts []float64) {
	for i := 0.0; i*interval < 6; i++ {
		starts = append(starts, i*interval)
	}
	return starts
}

func TestCallRate(t *testing.T) {
	results := requestsAt(0.5, 0, 1, 2, 3)
	for name, test := range map[string]struct {
		calls   []float64
		results []usertraffic.Period
		want    int
	}{
		"one call":            {[]float64{0, 1, 2, 3}, results, 1},
		"two calls":           {[]float64{0, 0.2, 1, 1.2, 2, 2.2, 3, 3.2}, results, 2},
		"calls that vary":     {[]float64{0, 1, 1.2, 2, 3}, results, 1},
		"a login":             {[]float64{0, 0.1, 0.2, 1, 2, 3}, results, 1},
		"a probe's calls":     {[]float64{0, 1, 2, 3, 4.1, 4.2, 4.3, 5}, requestsAt(0.5, 0, 1, 2, 3, 5), 1},
		"no durations":        {[]float64{0.5, 1.2, 1.4, 2.2, 2.4}, requestsAt(1, 0, 1, 2, 3), 2},
		"instant results":     {[]float64{0.5, 1.5, 2.5}, requestsAt(0, 1, 2, 3, 5), 1},
		"a pool":              {every(0.125), requestsAt(1, every(0.125)...), 1},
		"a pool of 5 calls":   {every(0.025), requestsAt(1, every(0.125)...), 3},
		"a line that is late": {append(every(0.1), 1.95), requestsAt(0.05, every(0.1)...), 1},
	} {
		got := callRateOf(requestsAt(0.01, test.calls...), test.results, second(4))
		if !got.callsEachTime() || got.callsPerResult() != test.want {
			t.Errorf("%s: got %+v, want %d", name, got, test.want)
		}
	}
	if got := callRateOf(results, results[:1], second(4)); got.callsEachTime() {
		t.Errorf("a single result gives %+v", got)
	}
}

func TestOwnCalls(t *testing.T) {
	outer := usertraffic.Flow{Name: "outer", Requests: 10, Errors: 1, Answers: requestsAt(0.5, 0, 1, 2)}
	for name, test := range map[string]struct {
		other            usertraffic.Flow
		answered, errors int
	}{
		"a backend's calls":  {usertraffic.Flow{Answers: requestsAt(0.1, 0.2, 1.2)}, 9, 1},
		"a later call":       {usertraffic.Flow{Answers: requestsAt(0.1, 0.2, 1.45)}, 15, 5},
		"an earlier call":    {usertraffic.Flow{Answers: requestsAt(0.1, 0.2, 0.95)}, 15, 5},
		"a pool":             {usertraffic.Flow{Name: "outer", Answers: requestsAt(0.1, 0.2, 1.2)}, 15, 5},
		"usual rejections":   {usertraffic.Flow{Rejections: 3, FirstRejection: second(2)}, 18, 2},
		"unusual rejections": {usertraffic.Flow{Rejections: 3, FirstRejection: second(5)}, 15, 5},
	} {
		test.other.Requests = 10
		test.other.Errors = 4
		got := ownCallsOf(&coverage{Requests: 20, Errors: 5, Flows: []usertraffic.Flow{outer, test.other}}, second(4))
		if got.answered != test.answered || got.errors != test.errors {
			t.Errorf("%s: got %d answers and %d errors", name, got.answered, got.errors)
		}
	}
}
