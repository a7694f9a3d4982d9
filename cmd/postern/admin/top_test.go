package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestTopRows(t *testing.T) {
	s := &adminv1.StatusResponse{
		Index: 42, Leader: "n1", Nodes: []*adminv1.Node{{Id: "n1", Address: "127.0.0.1:4781", Role: "leader", Applied: 42, Reachable: true}},
		Dns: &adminv1.DnsStatus{
			Profile: "fast",
			Speed:   1,
			Faults:  []*adminv1.DnsFault{{Id: "dns-down@ns2", Kind: "dns-down", Place: "ns2"}},
		},
	}
	for i := range 200 {
		s.Places = append(s.Places, &adminv1.Place{Id: fmt.Sprint("edge", i+1), Kind: "edge", State: "ready", Version: 42})
	}
	s.Places[2].Version = 40
	for _, id := range []string{"dns1-ns1", "dns1-ns2"} {
		s.Places = append(s.Places, &adminv1.Place{Id: id, Kind: "authority", State: "ready", Version: 42})
	}
	want := `version 42 (12 a second)   leader n1   dns profile fast, speed 1

NODE  ADDRESS         ROLE    APPLIED  REACHABLE
n1    127.0.0.1:4781  leader  42       yes

199 of 200 edges show the version
  edge3: 2 behind, at version 40

2 of 2 name servers show the version
  dns1-ns2: does not respond, because of the fault dns-down@ns2

EDGE   CALLS/S  REFUSED/S
edge2  22       2
edge1  0        0

faults
  dns ns2 down`
	calls := func(allowed, refused int) []edgeCalls {
		all, err := readCalls(strings.NewReader(fmt.Sprintf(`# TYPE postern_edge_decisions_total counter
postern_edge_decisions_total{edge="edge1",result="allow"} 5
postern_edge_decisions_total{edge="edge2",result="allow"} %d
postern_edge_decisions_total{edge="edge2",result="implicit_deny"} %d
`, allowed, refused)))
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	at := time.Unix(1e9, 0)
	before := &glance{at, &adminv1.StatusResponse{Index: 18}, calls(10, 1)}
	if got := strings.Join((&glance{at.Add(2 * time.Second), s, calls(50, 5)}).rows(before), "\n"); got != want {
		t.Errorf("got\n%s", got)
	}
	s.Leader = ""
	got := (&glance{status: s}).rows(nil)
	if got[0] != `version 42   leader none: nothing can be changed   dns profile fast, speed 1` ||
		strings.Contains(strings.Join(got, "\n"), "show the version") || !slices.Contains(got, "  edge1: version unknown") {
		t.Errorf("without a leader: %q", got)
	}
}
