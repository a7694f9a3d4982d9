package requestlist

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// paging is a cluster whose edges return one request at a time. It maps each edge to the times of its requests.
type paging struct {
	adminv1.AdminClient
	times map[string][]int64
}

func (p paging) ReadLogs(_ context.Context, in *adminv1.ReadLogsRequest, _ ...grpc.CallOption) (*adminv1.ReadLogsResponse, error) {
	pages := map[string]*edgev1.LogPage{}
	for edge, times := range p.times {
		page := &edgev1.LogPage{Next: in.GetQuery().GetAfter()[edge]}
		if rest := times[page.GetNext():]; len(rest) > 0 {
			page.Requests = []*edgev1.LoggedRequest{{TimeUnixNano: rest[0]}}
			page.More = len(rest) > 1
			page.Next++
		}
		pages[edge] = page
	}
	return &adminv1.ReadLogsResponse{Pages: pages}, nil
}

func TestReadMergesAllPages(t *testing.T) {
	list, err := Read(t.Context(), paging{times: map[string][]int64{"a": {1, 3, 4, 5, 6, 7, 8, 9}, "b": {2}, "c": nil}}, &edgev1.LogQuery{})
	var got string
	for _, r := range list.Requests {
		got += fmt.Sprint(r.Time.UnixNano())
	}
	if got != "123456789" || err != nil {
		t.Errorf("got %s and %v", got, err)
	}
}

func TestWhichRequestsHaveFailed(t *testing.T) {
	for r, want := range map[Request]bool{{Status: 304}: false, {Status: 404}: true, {Status: 200, Cause: "denied"}: true} {
		if r.HasFailed() != want {
			t.Errorf("%+v: got %t", r, !want)
		}
	}
}

func TestLineNamesTheFault(t *testing.T) {
	got := Request{Method: "GET", Path: "/a", Status: 503, Fault: "f", Cause: "c"}.String()
	if !strings.HasSuffix(got, "  GET /a  503  0.0 ms  fault: f  c") {
		t.Errorf("got %q", got)
	}
}
