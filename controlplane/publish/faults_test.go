package publish_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/receive"
	"github.com/posternhq/postern/internal/fault"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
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

// Under steady writes, each version arrives after the delay, and the edge's lease ages by the delay and at most a heartbeat.
func TestLateVersionsAndLeases(t *testing.T) {
	const delay, heartbeat, interval = 5 * time.Second, time.Second, 400 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, inMemory)
		// The default clock of leases is the kernel's, which ignores virtual time.
		boot := time.Now().Add(-time.Hour)
		e := l.joined("edge-1", func(c *receive.Config) { c.Clock = func() time.Duration { return time.Since(boot) } })
		l.reached(0)
		f, err := fault.Parse(fmt.Sprint("snapshots edge-1 late ", delay))
		if err != nil {
			t.Fatal(err)
		}
		l.nodes[0].faults.Hold(fault.Leased{ID: "1", Fault: f})
		writtenAt := map[uint64]time.Time{}
		for i := range 50 {
			writtenAt[l.commit(deployed("aaaaaaaaaa", fmt.Sprint("v", i), allow))] = time.Now()
			time.Sleep(interval)
			synctest.Wait()
			for version, at := range writtenAt {
				age := time.Since(at)
				hasArrived := e.Index() >= version
				if hasArrived != (age > delay) {
					t.Fatalf("version %d is %v old, and the edge has version %d", version, age, e.Index())
				}
				if !hasArrived && e.Freshness() < age {
					t.Fatalf("the lease is only %v old, although the edge lacks a version from %v ago", e.Freshness(), age)
				}
			}
			if e.Freshness() > delay+heartbeat {
				t.Fatalf("after %d writes, the lease is %v old, want at most %v", i+1, e.Freshness(), delay+heartbeat)
			}
		}
	})
}

type slowInstaller struct {
	receive.Installer
	takes time.Duration
}

func (s slowInstaller) Install(t *compile.Table) {
	time.Sleep(s.takes)
	s.Installer.Install(t)
}

// An edge that acknowledges more slowly than the versions come gets all due versions at once, with drawn additions and removals.
func TestLateVersionsDoNotPileUp(t *testing.T) {
	const delay, interval, ackTime = 2 * time.Second, 100 * time.Millisecond, 350 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, inMemory)
		e := l.joined("edge-1", func(c *receive.Config) { c.Installer = slowInstaller{c.Installer, ackTime} })
		l.reached(0)
		f, err := fault.Parse(fmt.Sprint("snapshots edge-1 late ", delay))
		if err != nil {
			t.Fatal(err)
		}
		l.nodes[0].faults.Hold(fault.Leased{ID: "1", Fault: f})
		random := rand.New(rand.NewPCG(1, 1))
		exists := map[string]bool{}
		var versions []uint64
		for range 150 {
			api := fmt.Sprint("aaaaaaaaa", random.IntN(4))
			if exists[api] = !exists[api]; exists[api] {
				versions = append(versions, l.commit([]*statev1.Record{restAPI(api)}))
			} else {
				versions = append(versions, l.commit(nil, key(statev1.Type_TYPE_REST_API, api)))
			}
			time.Sleep(interval)
			if due := len(versions) - 1 - int((delay+2*ackTime)/interval); due >= 0 && e.Index() < versions[due] {
				t.Fatalf("after %d writes, the edge has version %d, want at least %d", len(versions), e.Index(), versions[due])
			}
		}
		l.reached(versions[len(versions)-1])
		for api, want := range exists {
			if got := e.table.Load().API(api) != nil; got != want {
				t.Errorf("the edge has the API %s: %v, want %v", api, got, want)
			}
		}
	})
}
