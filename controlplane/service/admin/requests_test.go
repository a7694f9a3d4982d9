package admin

import (
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/internal/requestfeed"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestReadRequests(t *testing.T) {
	l := newLab(t)
	journal := &requestfeed.Journal{}
	silent := false
	edges := answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		reply := &clusterv1.Reply{Carrier: "edge1"}
		if !silent {
			page := journal.Read(q.GetRequests().GetPositions()["edge1"])
			reply.Answer = &syncv1.Answer{Message: &syncv1.Answer_Requests{Requests: page}}
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{reply, reply}}
	})
	admin := New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: edges})
	var cursor []byte
	read := func(when string, requests int, incomplete bool) {
		t.Helper()
		got := ok(admin.ReadRequests(l.Ctx(), &adminv1.ReadRequestsRequest{Cursor: cursor}))
		cursor = got.GetCursor()
		if len(got.GetRequests()) != requests || got.GetIncomplete() != incomplete {
			t.Errorf("%s: got %d requests and incomplete=%t, want %d and %t",
				when, len(got.GetRequests()), got.GetIncomplete(), requests, incomplete)
		}
	}
	if journal.Recording() {
		t.Error("the journal records before its first read")
	}
	read("at first", 0, false)
	journal.Add(requestfeed.Served{})
	journal.Add(requestfeed.Served{})
	silent = true
	read("while the edge is silent", 0, true)
	silent = false
	read("when the edge is back", 2, false)
	read("without new requests", 0, false)
	journal = &requestfeed.Journal{}
	read("after a restart", 0, true)
	if _, err := admin.ReadRequests(l.Ctx(), &adminv1.ReadRequestsRequest{Cursor: []byte{0xff}}); err == nil {
		t.Error("a corrupt cursor was accepted, want an error")
	}
}

func TestReadRequestsOfOtherAccounts(t *testing.T) {
	l := newLab(t)
	const other = "444455556666"
	l.putAPI(t, servicetest.Account, "api0000001", "payroll")
	l.putAPI(t, other, "api0000002", "orders")
	stages := []string{"api0000001/prod", "api0000002/prod", ""}
	cfg := l.Config
	cfg.Guarded = true
	cfg.Keyring = servicetest.Keyring(t)
	var checked []string
	edges := answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		checked = q.GetRequests().GetCacheCheck().GetStages()
		page := &edgev1.RequestPage{}
		for _, stage := range stages {
			page.Requests = append(page.Requests, &edgev1.RequestCount{Stage: stage, Count: 3})
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "edge1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Requests{Requests: page}}}}}
	})
	admin := New(Config{Config: cfg, Membership: l.node, Places: l.places, Questions: edges})
	request := &adminv1.ReadRequestsRequest{VisibleOnly: true, Grouped: true, CacheCheck: &edgev1.CacheCheck{Stages: stages}}
	got := ok(admin.ReadRequests(servicetest.As(l.Context(), other, servicetest.Region), request)).GetRequests()
	if len(got) != 1 || got[0].GetStage() != stages[1] || got[0].GetCount() != 3 {
		t.Errorf("got the requests %v, want one group of 3 for %s", got, stages[1])
	}
	if len(checked) != 1 || checked[0] != stages[1] {
		t.Errorf("the edges were asked to check %q, want only %s", checked, stages[1])
	}
}
