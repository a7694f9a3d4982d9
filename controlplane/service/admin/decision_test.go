package admin

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// putAPI stores a private API with a stage.
func (l *lab) putAPI(t *testing.T, account, id, name string) {
	key := func(kind statev1.Type, id string) *statev1.Key {
		return state.Key{Type: kind, Account: account, Region: servicetest.Region, ID: id}.Proto()
	}
	l.Cluster.Put(t, &statev1.Record{Key: key(statev1.Type_TYPE_REST_API, id), Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{
		Id: &id, Name: &name, EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}},
	}}})
	l.Cluster.Put(t, &statev1.Record{Key: key(statev1.Type_TYPE_STAGE, id+"/prod"), Value: &statev1.Record_Stage{Stage: &apigatewayv1.Stage{StageName: new("prod")}}})
}

func TestListDecisions(t *testing.T) {
	l := newLab(t)
	l.putAPI(t, servicetest.Account, "api0000001", "orders")
	var asked *edgev1.DecisionQuery
	decision := func(id string, at int64) *edgev1.Decision { return &edgev1.Decision{Id: id, TimeUnixNano: at} }
	admin := New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		asked = q.GetDecisions()
		list := func(d ...*edgev1.Decision) *syncv1.Answer {
			return &syncv1.Answer{Message: &syncv1.Answer_Decisions{Decisions: &edgev1.DecisionList{Decisions: d}}}
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{
			{Carrier: "edge1", Answer: list(decision("b", 5), decision("a", 2))},
			{Carrier: "edge2", Answer: list(decision("d", 7), decision("c", 5))},
			{Carrier: "edge3", Unanswered: "it did not answer in time"}, // as an older one does
		}}
	})})
	got := ok(admin.ListDecisions(l.Ctx(), &adminv1.ListDecisionsRequest{Query: &edgev1.DecisionQuery{ApiId: "orders", Stage: "prod", Limit: 3}}))
	var ids []string
	for _, d := range got.GetDecisions() {
		ids = append(ids, d.GetId())
	}
	if !slices.Equal(ids, []string{"d", "c", "b"}) || got.GetUnreached()["edge3"] == "" || len(got.GetUnreached()) != 1 {
		t.Errorf("got %v", got)
	}
	if want := (&edgev1.DecisionQuery{ApiId: "api0000001", Stage: "prod", Limit: 3}); !proto.Equal(asked, want) {
		t.Errorf("asked %v, want %v", asked, want)
	}
	for want, q := range map[string]*edgev1.DecisionQuery{"at most 200": {Limit: 201}, `no API with the id or the name "pets"`: {ApiId: "pets"}} {
		if _, err := admin.ListDecisions(l.Ctx(), &adminv1.ListDecisionsRequest{Query: q}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", q, err, want)
		}
	}
}

// With authentication, an account sees the refusals of its own APIs, but not the policies of other
// accounts.
func TestDecisionsOfOtherAccounts(t *testing.T) {
	l := newLab(t)
	const other, third = "444455556666", "777788889999"
	l.putAPI(t, other, "api0000001", "orders")
	cfg := l.Config
	cfg.Guarded, cfg.Keyring = true, servicetest.Keyring(t)
	var asked *edgev1.DecisionQuery
	admin := New(Config{Config: cfg, Membership: l.node, Places: l.places, Questions: answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		if asked = q.GetDecisions(); asked != nil {
			return &ask.Asked{}
		}
		d := &edgev1.Decision{
			Id: q.GetDecision(), ApiId: "api0000001", Principal: "arn:aws:iam::" + third + ":user/ada",
			Policies: []*edgev1.PolicyEvidence{{Kind: "resource", Text: "text", Statement: 1}, {Kind: "identity", Text: "text", Document: "text", Decided: true}},
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "edge1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Decision{Decision: d}}}}}
	})})
	ok(admin.CreateAccount(l.Ctx(), &adminv1.CreateAccountRequest{Id: servicetest.Account}))
	for account, want := range map[string]string{servicetest.Account: "", other: other} {
		ok(admin.ListDecisions(servicetest.As(l.Context(), account, servicetest.Region), &adminv1.ListDecisionsRequest{}))
		if asked.GetAccount() != want {
			t.Errorf("%s sees the refusals of %q", account, asked.GetAccount())
		}
	}
	explain := func(account string) (*adminv1.ExplainDecisionResponse, error) {
		return admin.ExplainDecision(servicetest.As(l.Context(), account, servicetest.Region), &adminv1.ExplainDecisionRequest{Id: "0123456789"})
	}
	for account, identity := range map[string]string{servicetest.Account: "text", other: ""} {
		p := ok(explain(account)).GetDecision().GetPolicies()
		if p[0].GetText() != "text" || p[1].GetText() != identity || p[1].GetDocument() != identity || !p[1].GetDecided() || (p[1].GetUnexplained() == "") != (identity != "") {
			t.Errorf("%s sees %v", account, p)
		}
	}
	if _, err := explain(third); err == nil || !strings.Contains(err.Error(), "no API of account "+third) {
		t.Errorf("explaining as account %s: error = %v, want one about no API of that account", third, err)
	}
}

func TestTryPolicy(t *testing.T) {
	l := newLab(t)
	l.putAPI(t, servicetest.Account, "api0000001", "orders")
	var asked *edgev1.PolicyTrial
	admin := New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		asked = q.GetTrial()
		result := func(r *edgev1.TrialResult) *syncv1.Answer {
			return &syncv1.Answer{Message: &syncv1.Answer_Trial{Trial: r}}
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{
			{Carrier: "edge1", Answer: result(&edgev1.TrialResult{Requests: 4, NewlyAllowed: 1, AllowedExample: &edgev1.Call{TimeUnixNano: 5, Path: "/a"}})},
			{Carrier: "edge2", Answer: result(&edgev1.TrialResult{Requests: 3, NewlyAllowed: 2, NewlyRefused: 1, Undecided: 1, AllowedExample: &edgev1.Call{TimeUnixNano: 4}, RefusedExample: &edgev1.Call{TimeUnixNano: 4, Path: "/b"}})},
		}}
	})})
	try := func(api, stage, policy string) (*adminv1.TryPolicyResponse, error) {
		return admin.TryPolicy(l.Ctx(), &adminv1.TryPolicyRequest{Trial: &edgev1.PolicyTrial{ApiId: api, Stage: stage, Policy: policy}})
	}
	got := ok(try("orders", "prod", `{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/prod/*"}]}`))
	want := &edgev1.TrialResult{
		Requests: 7, NewlyAllowed: 3, NewlyRefused: 1, Undecided: 1,
		AllowedExample: &edgev1.Call{TimeUnixNano: 5, Path: "/a"}, RefusedExample: &edgev1.Call{TimeUnixNano: 4, Path: "/b"},
	}
	if !proto.Equal(got.GetResult(), want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if resource := "arn:aws:execute-api:us-west-2:" + servicetest.Account + ":api0000001/prod/*"; asked.GetApiId() != "api0000001" || !strings.Contains(asked.GetPolicy(), resource) {
		t.Errorf("edges were asked for %v, want the resource %s", asked, resource)
	}
	for _, tt := range [][4]string{
		{"orders", "test", "", `has no stage "test"`},
		{"pets", "prod", "", "no API with the id"},
		{"orders", "prod", "{", "policy"},
		{"orders", "prod", `{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}`, "Principal"},
	} {
		if _, err := try(tt[0], tt[1], tt[2]); err == nil || !strings.Contains(err.Error(), tt[3]) {
			t.Errorf("trying the policy of case %v: error = %v, want one containing %q", tt, err, tt[3])
		}
	}
}
