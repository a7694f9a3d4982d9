package stagelog

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestListKeepsTheLatestRequests(t *testing.T) {
	list := NewList()
	start := list.Read("e", &edgev1.LogQuery{}, &Logs{}).GetNext()
	for i := range Listed + 5 {
		list.Add("GET", fmt.Sprint("/", i, strings.Repeat("é", i%300)), &Entry{Account: fmt.Sprint(i % 2), Status: 200})
	}
	page := list.Read("e", &edgev1.LogQuery{After: map[string]uint64{"e": start}}, &Logs{})
	if got := page.GetRequests(); len(got) != Listed || page.GetMissed() != 5 || !strings.HasPrefix(got[0].GetPath(), "/5é") {
		t.Errorf("got %d requests from %q on, and %d missed", len(got), got[0].GetPath(), page.GetMissed())
	}
	if _, err := proto.Marshal(page); err != nil {
		t.Errorf("a shortened path: %v", err)
	}
	if got := list.Read("e", &edgev1.LogQuery{Account: "1"}, &Logs{}).GetRequests(); len(got) != Listed/2 {
		t.Errorf("one of two accounts sees %d requests, want %d", len(got), Listed/2)
	}
	if allocations := testing.AllocsPerRun(10, func() { list.Add("GET", "/", &Entry{}) }); allocations > 0 {
		t.Errorf("a request takes %v allocations", allocations)
	}
}

func TestListIsFiltered(t *testing.T) {
	list := NewList()
	list.Add("GET", "/a", &Entry{APIID: "shop", Stage: "test", Status: 200})
	list.Add("GET", "/b", &Entry{APIID: "shop", Stage: "prod", Status: 200})
	list.Add("GET", "/c", &Entry{APIID: "stock", Stage: "test", Status: 503})
	for q, want := range map[*edgev1.LogQuery]string{
		{}:                                 "/a/b/c",
		{ApiId: "shop", Stage: "test"}:     "/a",
		{Status: "5xx"}:                    "/c",
		{After: map[string]uint64{"e": 1}}: "/a/b/c",
		{After: map[string]uint64{"e": list.first + 2}}: "/c",
	} {
		page := list.Read("e", q, &Logs{})
		var got string
		for _, r := range page.GetRequests() {
			got += r.GetPath() + r.GetSummary().GetSource()
		}
		if got != want || page.GetMissed() != 0 {
			t.Errorf("%v: got %s and %d missed, want %s", q, got, page.GetMissed(), want)
		}
	}
}

func TestListedFailureHasItsReason(t *testing.T) {
	lines := func(text string) []*edgev1.LogLine {
		return []*edgev1.LogLine{{Text: "step"}, {Text: text, IsFailure: true}}
	}
	logs := &Logs{}
	logs.Note("shop", "test", &edgev1.LoggedRequest{Id: "1", Lines: lines("own")})
	logs.Note("shop", "test", &edgev1.LoggedRequest{Id: "2", Lines: lines("other")})
	// An access log adds a second entry for the request.
	logs.Add("shop", "test", &edgev1.LoggedRequest{Id: "1", Lines: []*edgev1.LogLine{{Text: "access"}}})
	list := NewList()
	list.Add("GET", "/", &Entry{ID: "1", APIID: "shop", Stage: "test", Cause: "failed", Source: netip.MustParseAddr("10.0.0.1")})
	got := list.Read("e", &edgev1.LogQuery{}, logs).GetRequests()[0]
	if len(got.GetLines()) != 1 || got.GetLines()[0].GetText() != "own" || got.GetSummary().GetSource() != "10.0.0.1" {
		t.Errorf("got %v", got)
	}
}
