package trace

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// explainAtEdge explains a request to an endpoint. Its only edge calls dryRun to fill in the result of each probe.
func (l *lab) explainAtEdge(headers map[string]string, dryRun func(*edgev1.Probe, *edgev1.ProbeResult)) *adminv1.ExplainConnectionResponse {
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	tracer := l.asked(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		result := &edgev1.ProbeResult{CertificateMatches: true, Decision: &edgev1.Decision{Edge: "edge1", Version: l.View().Index()}}
		dryRun(q.GetProbe(), result)
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "edge1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Probe{Probe: result}}}}}
	})
	request := &adminv1.ExplainConnectionRequest{Client: vpc, Target: "https://10.1.0.4/prod/pets", Headers: headers}
	return ok(tracer.Explain(l.Ctx(), request))
}

func TestTransportHeadersAreUnchecked(t *testing.T) {
	for name, want := range map[string]adminv1.Verdict{
		"Accept":            adminv1.Verdict_VERDICT_REACHED,
		"Expect":            adminv1.Verdict_VERDICT_UNCHECKED,
		"transfer-encoding": adminv1.Verdict_VERDICT_UNCHECKED,
	} {
		got := newLab(t).explainAtEdge(map[string]string{name: "x"}, func(_ *edgev1.Probe, result *edgev1.ProbeResult) {
			result.Steps = []*edgev1.StepResult{{Name: hopkind.Integration, Outcome: edgev1.StepOutcome_STEP_OUTCOME_PASSES}}
		})
		if got.GetVerdict() != want {
			t.Errorf("%s: got the verdict %v (%s), want %v", name, got.GetVerdict(), got.GetSummary(), want)
		}
	}
}

func TestMissingAuthorizerStops(t *testing.T) {
	const api = "private001"
	const function = "arn:aws:lambda:us-west-2:" + servicetest.Account + ":function:gone"
	l := newLab(t)
	l.Cluster.Put(t, &statev1.Record{
		Key:   state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: "us-west-2", ID: api}.Proto(),
		Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Id: new(api)}},
	})
	got := l.explainAtEdge(nil, func(probe *edgev1.Probe, result *edgev1.ProbeResult) {
		step := &edgev1.StepResult{Name: hopkind.Authorizer, Outcome: edgev1.StepOutcome_STEP_OUTCOME_UNCHECKED}
		result.Steps = []*edgev1.StepResult{step}
		result.AuthorizerFunctionArn = function
		result.Decision.ApiId = api
		if reason := probe.GetFailingAuthorizers()[function]; reason != "" {
			step.Outcome = edgev1.StepOutcome_STEP_OUTCOME_STOPS
			result.Decision.Reason = reason
		}
	})
	hops := got.GetPaths()[0].GetHops()
	if got.GetSummary() != "Not reached. Stopped at: authorizer." || !strings.Contains(hops[len(hops)-1].GetDetail(), "does not exist") {
		t.Errorf("got %q with the hops %v, want a stop at the missing function", got.GetSummary(), hops)
	}
}
