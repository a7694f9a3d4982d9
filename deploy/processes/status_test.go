package processes

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/fault"
)

func TestMembersHaveTheirLastKnownVersion(t *testing.T) {
	for last, lag := range map[uint64]uint64{10: 2, 12: 0, 13: 0} {
		edge := MemberStatus{Member: Member{Name: "edge1", Role: fault.Edge}, State: Running, Ready: true, Lag: 12}
		s := Status{Version: 12, Members: []MemberStatus{edge}}
		known := condition.Member{Name: "edge1", Role: fault.Edge, Version: condition.Version{Number: last}}
		s.setCondition(condition.Cluster{Version: 12, Members: []condition.Member{known}})
		if got := s.Members[0]; got.Version != last || got.Lag != lag {
			t.Errorf("got version %d and lag %d, want %d and %d", got.Version, got.Lag, last, lag)
		}
	}
}

// The nodes are asked exactly for those selectors whose members would be wrong without their response.
func TestNeedsClusterStatus(t *testing.T) {
	static := []fault.Member{
		{Name: "n1", Role: fault.Node, AZs: []string{"a"}},
		{Name: "n2", Role: fault.Node},
		{Name: "n3", Role: fault.Node},
		{Name: "edge1", Role: fault.Edge},
		{Name: "dns1", Role: fault.DNSServer},
	}
	for _, selector := range []string{
		"n1", "edge1", "all", "nodes", "edges", "dns", "az a", "clients", "127.0.0.1:1",
		"leader", "follower", "followers", "majority", "minority", "edges of n2",
	} {
		uninformed, _ := fault.Targets{selector}.Resolve(static)
		differs := false
		for leader := range 3 {
			members := slices.Clone(static)
			members[leader].Leader = true
			members[3].Server = "n2"
			informed, _ := fault.Targets{selector}.Resolve(members)
			differs = differs || !slices.Equal(informed, uninformed)
		}
		if got := needsClusterStatus(selector); got != differs {
			t.Errorf("needsClusterStatus(%q) = %t, want %t", selector, got, differs)
		}
	}
}
