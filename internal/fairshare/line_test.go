package fairshare

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWhoIsPassedOver(t *testing.T) {
	const wasted = 10 * time.Second
	for _, c := range []struct {
		wastes int
		waited time.Duration
		want   string
	}{
		{3, wasted, "old"},
		{4, wasted, "new"},
		{4, wasted / 2, "new"},
		{4, wasted/2 - 1, "old"},
		{1000, 11*time.Second - 1, "new"},
		{1000, 11 * time.Second, "old"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Line[string]
			l.Join("old")
			time.Sleep(c.waited)
			l.Join("new")
			for range c.wastes {
				l.NoteWaste(wasted)
				l.NoteWaste(0)
			}
			if got, waited := l.Next(); got != c.want || (waited == c.waited) != (got == "old") {
				t.Errorf("%+v: got %s after %v", c, got, waited)
			}
			if _, waited := l.Next(); c.want == "new" && waited != c.waited {
				t.Errorf("%+v: the only waiter has waited %v", c, waited)
			}
		})
	}
}
