package series

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

func TestLengthThatAPercentileNeeds(t *testing.T) {
	for _, c := range []struct {
		threshold string
		rate      float64
		want      time.Duration
	}{
		{"own p95 during < 1s", 20, 25 * time.Second},
		{"writes p95 < 1s", 5, 5 * time.Second},
		{"writes p95 < 1s", 0, 0},
		{"own p95 after < 1s", 20, 0},
		{"own p99 < 1s", 20, 0},
		{"own errors < 1%", 20, 0},
		{"my probe < 1", 20, 0},
	} {
		if got := NeedsOf([]string{c.threshold}).Length(experiment.PeriodDuring, time.Second, c.rate); got != c.want {
			t.Errorf("%s at the rate %g: got %v, want %v", c.threshold, c.rate, got, c.want)
		}
	}
}
