package usertraffic

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

func TestSilences(t *testing.T) {
	for name, c := range map[string]struct {
		seconds []int64
		want    int
	}{
		"a steady client":                  {[]int64{1, 2, 3, 4, 5, 6, 7, 8, 9}, 0},
		"a slow client":                    {[]int64{0, 4, 8}, 0},
		"a client that is blocked":         {[]int64{1, 2, 3}, 1},
		"a client that is blocked at once": {[]int64{1}, 1},
		"a client that recovers":           {[]int64{1, 2, 8, 9}, 1},
	} {
		var collector Collector
		for _, second := range c.seconds {
			collector.Add(history.Line{Kind: history.UserRequest, Call: second * 1e6, Return: second*1e6 + 1000})
		}
		epoch := time.Unix(0, 0)
		if got := collector.Coverage(epoch).Flows[0].UnusualPauses(epoch.Add(10 * time.Second)); len(got) != c.want {
			t.Errorf("%s: silences %v, want %d", name, got, c.want)
		}
	}
}
