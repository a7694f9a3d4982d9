package publish_test

import (
	"fmt"
	"testing"

	"github.com/posternhq/postern/dataplane/receive"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/poll"
)

func (n *node) refused() []*syncv1.RefusedProcess { return n.barrier.Refused(n.store.View()) }

func TestLeaderListsRefusalOfFollower(t *testing.T) {
	l := newLab(t, 2)
	leader := l.nodes[0]
	first := l.joined("edge-1", nil)
	l.reached(0)
	l.edge("edge-1", func(c *receive.Config) { c.Servers = []string{l.nodes[1].addr} })
	poll.Until(t, "the leader lists the second process", func() bool { return len(leader.refused()) == 1 })
	if r := leader.refused()[0]; r.GetId() != "edge-1" || r.GetNode() != "n2" || r.GetReason() != "another instance" {
		t.Errorf("got the refusal %v", r)
	}
	if p := leader.barrier.Places(leader.store.View())[0]; p.GetRefusal() != nil {
		t.Errorf("the first process counts as refused: %v", p)
	}

	if err := first.stop(); err != nil {
		t.Fatal(err)
	}
	l.removePlace("edge-1")
	poll.Until(t, "the admission ends the refusal", func() bool {
		places := leader.barrier.Places(leader.store.View())
		return len(places) == 1 && places[0].GetState() == "ready" && len(leader.refused()) == 0
	})
}

func TestRefusedEdgeDropsEarlierCluster(t *testing.T) {
	e := startTraveller(t, firstRestore, nil)
	second := e.home.sibling(secondRestore, false)
	second.joined("edge-1", nil)
	e.meet(second)
	poll.Until(t, "the edge serves nothing", func() bool { return e.table.Load().API("aaaaaaaaaa") == nil })
}

func TestRefusalsAreBounded(t *testing.T) {
	n := newLab(t, 1).nodes[0]
	for i := range 1100 {
		n.pub.RecordRefusal(nil, &syncv1.RefusedProcess{Id: fmt.Sprint("edge-", i)})
	}
	if got := len(n.refused()); got != 1024 {
		t.Errorf("got %d refusals, want 1024", got)
	}
}
