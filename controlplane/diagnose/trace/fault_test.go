package trace

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestFaultsOfEdgesAreHops(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	zones := map[string]string{"edge1": "a", "edge2": "a", "edge3": "b"}
	for id, zone := range zones {
		l.registerEdge(id, zone)
	}
	const url = "https://10.1.0.4/prod/pets"
	for _, row := range []struct{ fault, target, want string }{
		{"links clients edge1,edge2 cut", url, "Not reached. Stopped at: fault."},
		{"links clients edge1,edge2 cut", "10.1.0.4", "Not reached. Stopped at: fault."},
		{"link edge1 clients blackhole", url, "Partly reached. Some requests are stopped at: fault."},
		{"links clients edge3 cut", url, "Reached. Every hop was checked."},
		{"links clients edge1 delay 1m", url, "Reached, as far as it was checked. Left unchecked: fault."},
		{"clock edge1 jump +1h", url, "Reached, as far as it was checked. Left unchecked: fault."},
		{"disk edge1 full", url, "Reached. Every hop was checked."},
	} {
		tracer := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked {
			asked := &ask.Asked{}
			for edge := range zones {
				result := &edgev1.ProbeResult{
					CertificateMatches: true,
					Decision:           &edgev1.Decision{Edge: edge, Version: l.View().Index()},
					Steps:              []*edgev1.StepResult{{Name: "policies", Outcome: edgev1.StepOutcome_STEP_OUTCOME_PASSES}},
				}
				answer := &syncv1.Answer{Message: &syncv1.Answer_Probe{Probe: result}, Faults: []string{row.fault}}
				asked.Replies = append(asked.Replies, &clusterv1.Reply{Carrier: edge, Answer: answer})
			}
			return asked
		})
		got := ok(tracer.Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: row.target}))
		if !strings.HasPrefix(got.GetSummary(), row.want) {
			t.Errorf("%s under %q: got %q, want %q", row.target, row.fault, got.GetSummary(), row.want)
		}
	}
}
