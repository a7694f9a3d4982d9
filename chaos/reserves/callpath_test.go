package reserves

import (
	"testing"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestOnlyFaultsExcuseAMissingPath(t *testing.T) {
	for name, row := range map[string]struct {
		hop       *adminv1.Hop
		isMissing bool
	}{
		"one fault":         {&adminv1.Hop{Kind: hopkind.Integration, Faults: []string{"a"}}, false},
		"two faults":        {&adminv1.Hop{Kind: hopkind.Fault, Faults: []string{"a", "b"}}, false},
		"a withheld outage": {&adminv1.Hop{Kind: hopkind.Outage}, false},
		"a rule":            {&adminv1.Hop{Kind: "egress rules"}, true},
		"an unknown reason": {&adminv1.Hop{Kind: "egress rules", Reason: 1000}, true},
	} {
		for _, detail := range []string{"nonsense", `the fault "a" is in force`} {
			row.hop.Detail = detail
			got := MissingPath([]*adminv1.ConnectionPath{{Hops: []*adminv1.Hop{row.hop}}}) != nil
			if got != row.isMissing {
				t.Errorf("%s with the detail %q: the path is missing: %t, want %t", name, detail, got, row.isMissing)
			}
		}
	}
}
