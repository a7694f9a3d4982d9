package trace

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// atEdge returns a tracer and a request for an API of an account. The only edge replies with a step of the integration.
func atEdge(t *testing.T, account string, step *edgev1.StepResult) (*Tracer, *adminv1.ExplainConnectionRequest) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: account, Region: servicetest.Region, ID: "private001"}
	l.Cluster.Put(t, state.NewRecord(key, &apigatewayv1.RestApi{Id: &key.ID}))
	l.Config.Guarded = true
	step.Name = hopkind.Integration
	answer := &syncv1.Answer{Message: &syncv1.Answer_Probe{Probe: &edgev1.ProbeResult{
		CertificateMatches: true,
		Decision:           &edgev1.Decision{Edge: "edge1", ApiId: key.ID, Version: l.View().Index()},
		Steps:              []*edgev1.StepResult{step},
	}}}
	tracer := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked {
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "edge1", Answer: answer}}}
	})
	return tracer, &adminv1.ExplainConnectionRequest{Client: vpc, Target: "https://10.1.0.4/prod/pets"}
}

func TestStepsAreJudgedByTheirReasonsAndNotTheirSentences(t *testing.T) {
	const sentence = "the integration's mappings fail without the body"
	for _, row := range []struct {
		step      *edgev1.StepResult
		wantDoubt bool
	}{
		{&edgev1.StepResult{Detail: sentence}, false},
		{&edgev1.StepResult{Detail: "nonsense", Reason: hopv1.Reason_REASON_MAPPINGS_FAIL}, true},
	} {
		row.step.Outcome = edgev1.StepOutcome_STEP_OUTCOME_UNCHECKED
		tracer, req := atEdge(t, servicetest.Account, row.step)
		doubts := ok(tracer.Explain(t.Context(), req)).GetDoubts()
		if slices.ContainsFunc(doubts, func(d *adminv1.Doubt) bool { return d.GetName() == "integration-unchecked" }) != row.wantDoubt {
			t.Errorf("%+v: got the doubts %v", row, doubts)
		}
	}
}

// The reason is that of a later release, which must not excuse the hop either.
func TestValuesOfAnotherAccountsBackendAreWithheld(t *testing.T) {
	const unknown = hopv1.Reason(1000)
	for account, isVisible := range map[string]bool{servicetest.Account: true, "222222222222": false} {
		step := &edgev1.StepResult{Outcome: edgev1.StepOutcome_STEP_OUTCOME_STOPS, Reason: unknown, Faults: []string{"function f down"}}
		tracer, req := atEdge(t, account, step)
		got := ok(tracer.Explain(t.Context(), req))
		hops := got.GetPaths()[0].GetHops()
		last := hops[len(hops)-1]
		if (last.GetReason() == unknown) != isVisible || (last.GetFaults() != nil) != isVisible {
			t.Errorf("an API of %s: got %v, want its values: %t", account, last, isVisible)
		}
		if got.GetVerdict() != adminv1.Verdict_VERDICT_STOPPED {
			t.Errorf("an API of %s: got %v, want a stop", account, got.GetVerdict())
		}
	}
}

func TestValuesOfAnotherAccountsNetworkAreWithheld(t *testing.T) {
	l := newLab(t)
	l.Config.Guarded = true
	foreign := reach.Hop{
		Kind:         reach.KindGateway,
		GatewayOwner: "222222222222",
		Reason:       hopv1.Reason_REASON_NO_PROGRAM,
		Faults:       []string{"zone a down"},
		Port:         443,
		LeadsTo:      "tgw-1",
		CIDR:         "10.2.0.0/16",
	}
	p := &adminv1.ConnectionPath{}
	addHops(p, l.alone().newTrace(t.Context(), nil).withheld(reach.Interface{}, []reach.Hop{foreign})...)
	want := &adminv1.Hop{Kind: reach.KindGateway, Detail: "account 222222222222 can see the details"}
	if got := p.GetHops()[0]; !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHopListsEachFault(t *testing.T) {
	texts := []string{"links clients edge1 cut", "links clients edge2 cut"}
	faults := ask.HarmfulFaults(texts, func(fault.Fault) bool { return true })
	hop := faultsByProcess{"edge1": faults, "edge2": faults}.hop(fault.FailsAll)
	if !slices.Equal(hop.GetFaults(), texts) {
		t.Errorf("got the faults %q, want %q", hop.GetFaults(), texts)
	}
}
