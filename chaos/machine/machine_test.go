package machine

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoadIgnoresSpikesAndIncludesStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		began := time.Now()
		for _, runnable := range []float64{1, 50, 2} {
			m.samples = append(m.samples, sample{time.Now(), runnable})
			time.Sleep(sampleInterval)
		}
		time.Sleep(time.Minute)
		if got, want := m.Since(began), (Load{Runnable: 2, Stall: time.Minute}); got != want {
			t.Errorf("the load is %+v, want %+v", got, want)
		}
	})
}
