package staleness

import (
	"testing"
	"time"
)

func TestDescribedQuantilesNeverDecrease(t *testing.T) {
	const ms = time.Millisecond
	for want, steps := range map[[3]string][]step{
		{"under 200ms", "under 200ms", "under 200ms"}: {{0, 0.9}, {77 * ms, 1}},
		{"under 200ms", "under 200ms", "300ms"}:       {{0, 0.9}, {77 * ms, 0.995}, {300 * ms, 1}},
		{"14ms", "77ms", "77ms"}:                      {{14 * ms, 0.9}, {77 * ms, 1}},
	} {
		p := Place{Interval: Duration(200 * ms), estimated: &distribution{steps: steps}}
		if got := [3]string{p.DescribeQuantile(0.5), p.DescribeQuantile(0.99), p.DescribeQuantile(1)}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
