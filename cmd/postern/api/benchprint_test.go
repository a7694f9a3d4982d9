package api

import "testing"

func TestLowRateKeepsItsFraction(t *testing.T) {
	for rate, want := range map[float64]string{0.943: "0.94", 1: "1", 2.5: "2.5", 43500.7: "43,500"} {
		if got := formatRate(rate); got != want {
			t.Errorf("%v: got %s, want %s", rate, got, want)
		}
	}
}
