package processes

import (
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
