package admin

import (
	"testing"

	"github.com/posternhq/postern/internal/requestfeed"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestReadRequests(t *testing.T) {
	l := newLab(t)
	journal := &requestfeed.Journal{}
	silent := false
	edges := answering(func(_ syncv1.Domain, q *syncv1.Query) *Asked {
		reply := &clusterv1.Reply{Carrier: "edge1"}
		if !silent {
			page := journal.Read(q.GetRequests().GetPositions()["edge1"])
			reply.Answer = &syncv1.Answer{Message: &syncv1.Answer_Requests{Requests: page}}
		}
		return &Asked{Replies: []*clusterv1.Reply{reply, reply}}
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
