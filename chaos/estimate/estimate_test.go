package estimate

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The ends of the intervals are those of the published tables of the sign test and the Mann-Whitney U test.
func TestIntervalRanks(t *testing.T) {
	for n, rank := range map[int]float64{6: 1, 9: 2, 10: 2, 12: 3, 20: 6, 30: 10} {
		var values []float64
		for i := range n {
			values = append(values, float64(n-i))
		}
		want := Interval{Center: float64(n+1) / 2, Low: rank, High: float64(n+1) - rank}
		if got := Median(values); got != want {
			t.Errorf("median of 1 to %d: %+v, want %+v", n, got, want)
		}
	}
	// With six runs on each side, the critical value of U is 5, so the interval omits five ratios at each end.
	got := Change([]float64{1, 1, 1, 1, 1, 2}, []float64{2, 4, 6, 8, 10, 12})
	if got.Low != 100 || got.High != 900 {
		t.Errorf("change: %+v, want 100 to 900", got)
	}
}

// A slowdown just above the limit passes in at most about 2.5% of all trials, however noisy the runs are.
func TestNoiseDoesNotPass(t *testing.T) {
	const trials, limit = 4000, 20
	random := rand.New(rand.NewPCG(1, 2))
	for _, noise := range []float64{0.01, 0.2, 1} {
		for _, count := range []int{MinRuns, 10} {
			runs := func(ns float64) (values []float64) {
				for range count {
					values = append(values, ns*math.Exp(noise*random.ExpFloat64()))
				}
				return values
			}
			passed := 0
			for range trials {
				if Change(runs(100), runs(120.01)).High <= limit {
					passed++
				}
			}
			if passed > trials*3/100 {
				t.Errorf("noise %v, %d runs: %d of %d trials passed", noise, count, passed, trials)
			}
		}
	}
}
