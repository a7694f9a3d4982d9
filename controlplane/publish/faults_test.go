package publish_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/test/poll"
)

// An edge refuses a snapshot that does not match the cluster's state, reports the refusal, and keeps the
// last good snapshot. After the fault ends, the edge receives the newest snapshot.
func TestSpoiledSnapshots(t *testing.T) {
	for text, reason := range map[string]string{
		"snapshots edge-1 corrupt":      "does not have its hash",
		"snapshots edge-1 unsigned":     "signature",
		"snapshots edge-1 old":          "is older than",
		"snapshots edge-1 uncompilable": "decode",
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 1)
			l.commit(deployed("aaaaaaaaaa", "d1", allow))
			e, other := l.joined("edge-1", nil), l.joined("edge-2", nil)
			l.reached(0)
			good := e.Index()
			f, err := fault.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			faults := l.nodes[0].faults
			faults.Put(fault.Leased{ID: "1", Fault: f})
			index := l.commit(deployed("aaaaaaaaaa", "d2", allow))
			poll.Until(t, "the refusal is known", func() bool {
				faults.Put(fault.Leased{ID: "1", Fault: f}) // renews it
				answer := l.wait(index, 100*time.Millisecond)
				return !answer.GetReached() && len(answer.GetBlocking()) == 1 && contains(answer.GetBlocking()[0].GetReason(), reason)
			})
			if f.Effect != fault.Uncompilable && (e.Index() != good || e.table.Load().API("aaaaaaaaaa").Stage("prod").DeploymentID != "d1") {
				t.Errorf("the edge uses version %d, and the last good one is %d", e.Index(), good)
			}
			poll.Until(t, "the other edge is spared", func() bool { return other.Index() == index })
			faults.Put()
			if f.Effect == fault.Uncompilable {
				l.reached(index) // the edge repeats its refusal first, which must not end the wait
			}
			poll.Until(t, "the edge gets the newest version", func() bool { return l.wait(index, time.Second).GetReached() })
			if got := e.table.Load().API("aaaaaaaaaa").Stage("prod").DeploymentID; got != "d2" {
				t.Errorf("the edge has deployment %s", got)
			}
		})
	}
}

func TestLateSnapshots(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	l.commit(deployed("aaaaaaaaaa", "d1", allow))
	early, late := l.joined("edge-1", nil), l.joined("edge-2", nil)
	l.reached(0)
	old := late.Index()
	// The first edge is 50 ms late, and the second two hours.
	f, err := fault.Parse("snapshots edge-1,edge-2 late 1h50ms 1h")
	if err != nil {
		t.Fatal(err)
	}
	faults := l.nodes[0].faults
	faults.Hold(fault.Leased{ID: "1", Fault: f})
	var index uint64
	for i := range 100 {
		index = l.commit(deployed("aaaaaaaaaa", fmt.Sprint("v", i), allow))
	}
	poll.Until(t, "only the second edge blocks the wait", func() bool {
		return len(l.wait(index, 100*time.Millisecond).GetBlocking()) == 1
	})
	if early.Index() < index || late.Index() != old || faults.Hits()["1"] == 0 {
		t.Errorf("the edges have the versions %d and %d after the hits %v, want %d and %d",
			early.Index(), late.Index(), faults.Hits(), index, old)
	}
	faults.Hold()
	l.reached(index)
	if got := late.table.Load().API("aaaaaaaaaa").Stage("prod").DeploymentID; got != "v99" {
		t.Errorf("after the fault, the edge has the deployment %s, want v99", got)
	}
}

// A slow machine can only add to the delay.
func TestLateVersionDoesNotJoinAnEarlierOne(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	l.joined("edge-1", nil)
	l.reached(0)
	f, err := fault.Parse("snapshots edge-1 late 300ms")
	if err != nil {
		t.Fatal(err)
	}
	faults := l.nodes[0].faults
	faults.Hold(fault.Leased{ID: "1", Fault: f})
	l.commit(deployed("aaaaaaaaaa", "d1", allow))
	poll.Until(t, "the first version is held back", func() bool { return faults.Hits()["1"] > 0 })
	time.Sleep(f.Time / 3)
	began := time.Now()
	l.reached(l.commit(deployed("aaaaaaaaaa", "d2", allow)))
	if took := time.Since(began); took < f.Time {
		t.Errorf("the second version arrived after %v, want at least the fault's %v", took, f.Time)
	}
}
