package function

import (
	"strings"
	"sync/atomic"
	"testing"
)

func TestMemoryLimit(t *testing.T) {
	var limited atomic.Bool
	url, _ := serve(t, func(c *Config) {
		c.MemorySize = 1
		c.LimitsMemory = limited.Load
	})
	for _, want := range []bool{false, true, false} {
		limited.Store(want)
		_, failed, answer := invoke(t, url, `{"size":4000000}`)
		if failed != want || strings.Contains(answer, "Runtime.OutOfMemory") != want {
			t.Errorf("the event has failed: %v, want %v: %.100s", failed, want, answer)
		}
	}
}
