package load

import (
	"testing"
	"testing/synctest"
)

func TestBurstsAreNoOverload(t *testing.T) {
	for want, readings := range map[float64][]float64{
		1: {8, 1, 8, 8, 1, 1, 8},
		8: {9, 8, 8, 1, 8, 9, 9},
	} {
		synctest.Test(t, func(t *testing.T) {
			next := -1
			got, known := sustainedRunnable(t.Context(), func() (float64, bool) {
				next++
				return readings[next], true
			})
			if got != want || !known {
				t.Errorf("the readings %v give %v, want %v", readings, got, want)
			}
		})
	}
}
