package condition

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func healthy() *adminv1.StatusResponse {
	return &adminv1.StatusResponse{
		Index:  42,
		Leader: "n1",
		Nodes:  []*adminv1.Node{{Id: "n1", Applied: 42, Reachable: true}, {Id: "n2", Applied: 42, Reachable: true}},
		Places: []*adminv1.Place{
			{Id: "edge1", Kind: "edge", State: "ready", Version: 42, Node: "n2"},
			{Id: "dns1-ns1", Carrier: "dns1", State: "ready", Version: 42, Node: "n1"},
			{Id: "dns1-ns2", Carrier: "dns1", State: "ready", Version: 40, Node: "n1"},
		},
	}
}

func leaderless() *adminv1.StatusResponse {
	s := healthy()
	s.Leader = ""
	s.Nodes[0] = &adminv1.Node{Id: "n1"}
	for _, p := range s.Places {
		p.State = "unreachable"
		p.Version = 0
	}
	return s
}

func expect(t *testing.T, c Cluster, want ...string) {
	t.Helper()
	var got []string
	for _, m := range c.Members {
		got = append(got, fmt.Sprintf("%s|%s|%s|%s|%s", m.Name, m.RoleName(), m.State, m.Version, m.Upstream))
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%q is not among %q", line, got)
		}
	}
}

func TestLastKnownVersions(t *testing.T) {
	expect(t, Of(healthy()), "n1|leader|ready|42|", "n2|follower|ready|42|", "dns1|dns|ready|40|n1")
	expect(t, Of(leaderless()), "n2|voter|no leader|42|", "edge1|edge|unknown|unknown|")

	var memory Memory
	start := time.Unix(1e9, 0)
	memory.Complete(healthy(), start)
	silent := healthy()
	silent.Nodes = nil
	silent.Places[0].State = "unreachable"
	silent.Places[0].LastContactMs = start.Add(-time.Second).UnixMilli()
	memory.Complete(silent, start.Add(3*time.Second))
	expect(t, Of(silent), "edge1|edge|unreachable|unknown (was 42, 4s ago)|")

	s := leaderless()
	memory.Complete(s, start.Add(5*time.Second))
	// A second Memory, on a machine with another clock, keeps the ages.
	new(Memory).Complete(s, start.Add(time.Hour))
	expect(t, Of(s),
		"n1|voter|unreachable|unknown (was 42, 5s ago)|",
		"edge1|edge|unknown|unknown (was 42, 6s ago)|",
		"dns1|dns|unknown|unknown (was 40, 2s ago)|")
}

func TestSupervised(t *testing.T) {
	edge := Process{Name: "edge1", Role: fault.Edge, Ready: true}
	link := func(effect fault.Effect) []fault.Fault {
		return []fault.Fault{{Kind: fault.Link, On: []string{"n2"}, To: []string{"edge1"}, Effect: effect}}
	}
	expect(t, Of(healthy()).Supervised([]Process{edge}, link(fault.Delay)), "edge1|edge|ready|42|n2", "dns1|dns|ready|40|n1")
	expect(t, Of(healthy()).Supervised([]Process{edge}, link(fault.Blackhole)), "edge1|edge|cut off|unknown (was 42)|")
	late := healthy()
	late.Nodes[1].Reachable = false
	late.Places[0] = &adminv1.Place{Id: "edge1", Kind: "edge", State: "starting"}
	expect(t, Of(late).Supervised([]Process{edge, {Name: "n2", Ready: true}}, nil),
		"edge1|edge|serving|unknown|", "n2|follower|degraded|unknown|")
	expect(t, Of(late).Supervised([]Process{{Name: "n2"}}, nil), "n2|voter|cut off|unknown|")
	expect(t, Of(leaderless()).Supervised([]Process{edge}, nil), "edge1|edge|serving|unknown|")
	expect(t, Of(nil).Supervised([]Process{{Name: "edge1", Role: fault.Edge}}, nil), "edge1|edge|not ready|unknown|")
	expect(t, Of(healthy()).Supervised([]Process{{Name: "n1", State: Paused}, {Name: "n2", Ready: true}}, nil),
		"n1|voter|paused|unknown (was 42)|", "n2|voter|no leader|42|")
}
