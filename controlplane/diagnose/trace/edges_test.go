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

// A verdict holds only for the edges that have answered with the newest version.
func TestVerdictCoversEveryEdge(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	for _, id := range []string{"edge1", "edge2"} {
		l.registerEdge(id, "")
	}
	newest := l.View().Index()
	reply := func(edge string, version uint64, outcome edgev1.StepOutcome) *clusterv1.Reply {
		result := &edgev1.ProbeResult{
			CertificateMatches: true,
			Decision:           &edgev1.Decision{Edge: edge, Version: version},
			Steps:              []*edgev1.StepResult{{Name: "policies", Outcome: outcome}},
		}
		return &clusterv1.Reply{Carrier: edge, Answer: &syncv1.Answer{Message: &syncv1.Answer_Probe{Probe: result}}}
	}
	const passes, stops = edgev1.StepOutcome_STEP_OUTCOME_PASSES, edgev1.StepOutcome_STEP_OUTCOME_STOPS
	for _, row := range []struct {
		name    string
		replies []*clusterv1.Reply
		want    adminv1.Verdict
	}{
		{"both allow", []*clusterv1.Reply{reply("edge1", newest, passes), reply("edge2", newest, passes)}, adminv1.Verdict_VERDICT_REACHED},
		{"both refuse", []*clusterv1.Reply{reply("edge1", newest, stops), reply("edge2", newest, stops)}, adminv1.Verdict_VERDICT_STOPPED},
		{"one is behind", []*clusterv1.Reply{reply("edge1", newest, stops), reply("edge2", newest-1, passes)}, adminv1.Verdict_VERDICT_PARTIAL},
		{"one is silent", []*clusterv1.Reply{reply("edge1", newest, stops)}, adminv1.Verdict_VERDICT_UNKNOWN},
		{"all are silent", nil, adminv1.Verdict_VERDICT_UNKNOWN},
	} {
		t.Run(row.name, func(t *testing.T) {
			tracer := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked { return &ask.Asked{Replies: row.replies} })
			got := ok(tracer.Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: "https://10.1.0.4/prod/pets"}))
			if got.GetVerdict() != row.want {
				t.Errorf("got the verdict %v (%s), want %v", got.GetVerdict(), got.GetSummary(), row.want)
			}
			complete := row.want == adminv1.Verdict_VERDICT_REACHED || row.want == adminv1.Verdict_VERDICT_STOPPED
			if named := strings.Contains(got.GetSummary(), "edge2"); named == complete {
				t.Errorf("the summary %q names edge2: got %t, want %t", got.GetSummary(), named, !complete)
			}
		})
	}
}
