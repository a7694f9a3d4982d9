package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAgreedTime(t *testing.T) {
	const wrong = 2 * time.Minute
	for _, test := range []struct {
		name  string
		own   time.Duration
		peers []time.Duration
		want  time.Duration
	}{
		{"this node is ahead", wrong, []time.Duration{0, 0}, 0},
		{"this node is behind", -wrong, []time.Duration{0, 0}, 0},
		{"a peer is ahead", 0, []time.Duration{0, wrong}, 0},
		{"two of five are ahead", wrong, []time.Duration{0, wrong, 0, 0}, 0},
		{"two nodes have no majority", 0, []time.Duration{wrong}, 0},
		{"a small difference", time.Millisecond, []time.Duration{0, 0}, time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := newLinkTable(time.Second)
			for i, offset := range test.peers {
				sentAt := time.Now()
				time.Sleep(600 * time.Millisecond)
				reading := sentAt.Add(300*time.Millisecond + offset)
				table.update(fmt.Sprint(i), func(link *peerLink) { link.timing.record(sentAt, reading.UnixNano()) })
			}
			time.Sleep(time.Hour)
			if got := time.Until(table.agreedTime(time.Now().Add(test.own))); got != test.want {
				t.Errorf("%s: the agreed time is off by %v, want %v", test.name, got, test.want)
			}
		})
	}
}
