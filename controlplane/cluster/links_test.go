package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

func TestCanLead(t *testing.T) {
	var members memberList
	for _, id := range strings.Fields("a b c d e") {
		members = append(members, raft.Server{ID: raft.ServerID(id)})
	}
	members = append(members, raft.Server{ID: "x", Suffrage: raft.Nonvoter})
	for _, test := range []struct {
		name string
		// cannotCall has an entry for each running node.
		cannotCall map[string]string
		want       bool
	}{
		{"a bare majority", map[string]string{"a": "d e", "b": "d e", "c": "d e"}, true},
		{"a minority cannot call", map[string]string{"a": "", "b": "a", "c": "a", "d": "", "e": ""}, true},
		{"and another voter is dead", map[string]string{"a": "", "b": "a", "c": "a", "d": "", "x": ""}, false},
		{"the node cannot call", map[string]string{"a": "b c d", "b": "", "c": "", "d": "", "e": ""}, false},
		{"the node is dead", map[string]string{"b": "", "c": "", "d": ""}, false},
	} {
		links := Links{}
		for id, others := range test.cannotCall {
			links[id] = &clusterv1.LinkReport{Id: id, CannotCall: strings.Fields(others)}
		}
		if got := links.canLead("a", members); got != test.want {
			t.Errorf("%s: canLead = %v, want %v", test.name, got, test.want)
		}
	}
}

// A peer that exits and restarts never appears as a broken link. A peer that calls but does not respond does.
func TestRestartIsNoBrokenLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newLinkTable(time.Second)
		peer := &clusterv1.LinkReport{Id: "b"}
		isBrokenAfterFailedPing := func() bool {
			table.recordPingSent("b")
			time.Sleep(table.interval)
			links := table.currentReports()
			links["a"] = &clusterv1.LinkReport{CannotCall: table.unanswered()}
			return links.IsBroken("a", "b")
		}
		table.recordResponse(peer)
		for round := range 2 * linkTimeout {
			if isBrokenAfterFailedPing() {
				t.Errorf("the link is broken %d rounds after the peer's exit", round)
			}
		}
		for round := range 2 * linkTimeout {
			table.recordRequest(peer)
			if got, want := isBrokenAfterFailedPing(), round >= linkTimeout; got != want {
				t.Errorf("%d rounds after the peer's return: broken = %v, want %v", round, got, want)
			}
		}
	})
}
