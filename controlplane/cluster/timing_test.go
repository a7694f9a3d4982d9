package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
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

// Two such readings would otherwise form a majority for a wrong time.
func TestUselessClockReadingsAreIgnored(t *testing.T) {
	var old, paused peerTiming
	old.record(time.Now(), 0)
	paused.record(time.Now().Add(-time.Hour), time.Now().UnixNano())
	for name, peer := range map[string]peerTiming{"a release without readings": old, "a response after a pause": paused} {
		if got := peer.clockOffset(time.Now()); got != 0 {
			t.Errorf("%s gives the offset %v", name, got)
		}
	}
}

func TestSilentPeerDoesNotExtendTheLimits(t *testing.T) {
	table := newLinkTable(time.Second)
	table.update("n1", func(link *peerLink) { link.timing.roundTrips = [4]time.Duration{time.Second, time.Second} })
	responding := table.longestRoundTrip()
	table.update("n1", func(link *peerLink) { link.unansweredSince = time.Now().Add(-time.Minute) })
	if silent := table.longestRoundTrip(); responding != time.Second || silent != 0 {
		t.Errorf("the round trip is %v, and %v once the peer is silent; want 1s and 0s", responding, silent)
	}
}

func TestContactRoundTrip(t *testing.T) {
	const near, far, silent = time.Millisecond, time.Second, time.Duration(0)
	for name, c := range map[string]struct {
		// peers are n1, n2 and so on, as n0 sees them.
		peers            []time.Duration
		leader, nonvoter string
		want             time.Duration
	}{
		"no majority needs the slow nodes": {[]time.Duration{far, near, far, near}, "n2", "", near},
		"the majority needs a slow node":   {[]time.Duration{far, near, far, far}, "n2", "", far},
		"the slow node leads":              {[]time.Duration{far, near}, "n1", "", far},
		"the near node has failed":         {[]time.Duration{far, silent}, "", "", far},
		"no majority responds":             {[]time.Duration{far, silent, silent, silent}, "n2", "", 0},
		"the near node has no vote":        {[]time.Duration{far, far, near}, "", "n3", far},
		"this node has no vote":            {[]time.Duration{far, far, near}, "n3", "n0", far},
		"a single node":                    {nil, "", "", 0},
	} {
		table := newLinkTable(time.Second)
		members := memberList{{ID: "n0"}}
		for i, roundTrip := range c.peers {
			id := fmt.Sprint("n", i+1)
			members = append(members, raft.Server{ID: raft.ServerID(id)})
			table.update(id, func(link *peerLink) {
				link.timing.roundTrips = [4]time.Duration{roundTrip, roundTrip}
				if roundTrip == silent {
					link.unansweredSince = time.Now().Add(-time.Minute)
				}
			})
		}
		for i := range members {
			if string(members[i].ID) == c.nonvoter {
				members[i].Suffrage = raft.Nonvoter
			}
		}
		if got := table.contactRoundTrip(members, "n0", c.leader); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
