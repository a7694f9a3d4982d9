package admin

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestReadLogs(t *testing.T) {
	l := newLab(t)
	var asked *edgev1.LogQuery
	var failed []*edgev1.LoggedRequest
	admin := New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: answering(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		asked = q.GetLogs()
		page := &edgev1.LogPage{Next: 7, Requests: failed}
		return &ask.Asked{Replies: []*clusterv1.Reply{
			{Carrier: "edge1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Logs{Logs: page}}},
			{Carrier: "edge2"}, // an older one
		}}
	})})
	read := func(api, stage, status string) (*adminv1.ReadLogsResponse, error) {
		return admin.ReadLogs(t.Context(), &adminv1.ReadLogsRequest{Query: &edgev1.LogQuery{ApiId: api, Stage: stage, Status: status}})
	}
	fails := func(api, stage, status, want string) {
		t.Helper()
		if _, err := read(api, stage, status); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s/%s %s: %v, want %q", api, stage, status, err, want)
		}
	}
	fails("orders", "prod", "", "there is no API yet")
	put := func(k state.Key, r *statev1.Record) { r.Key = k.Proto(); l.Cluster.Put(t, r) }
	key := func(kind statev1.Type, id string) state.Key {
		return state.Key{Type: kind, Account: "123456789012", Region: "us-west-2", ID: id}
	}
	for id, name := range map[string]string{"api0000001": "orders", "api0000002": "twin", "api0000003": "twin"} {
		put(key(statev1.Type_TYPE_REST_API, id), &statev1.Record{Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Id: &id, Name: &name}}})
	}
	for name, level := range map[string]string{"prod": "INFO", "test": "OFF"} {
		put(key(statev1.Type_TYPE_STAGE, "api0000001/"+name), &statev1.Record{Value: &statev1.Record_Stage{Stage: &apigatewayv1.Stage{
			StageName: &name, MethodSettings: &apigatewayv1.MethodSettings{Entries: map[string]*apigatewayv1.MethodSetting{"*/*": {LoggingLevel: &level}}},
		}}})
	}
	fails("pets", "prod", "", `no API with the id or the name "pets". There are orders, twin`)
	fails("twin", "prod", "", "use the id of one of them, api0000002 in us-west-2, api0000003 in us-west-2")
	fails("api0000002", "prod", "", "has no stage: deploy it first")
	fails("orders", "x", "", `has no stage "x". It has prod, test`)
	fails("orders", "test", "", "logs nothing. Switch its execution log on, once the account has a role for logs")
	put(key(statev1.Type_TYPE_ACCOUNT, "account"), &statev1.Record{Value: &statev1.Record_Account{Account: &apigatewayv1.Account{CloudwatchRoleArn: new("arn")}}})
	fails("orders", "test", "", "logs nothing. Switch its execution log on: aws")
	failed = []*edgev1.LoggedRequest{{Id: "r1"}}
	if got := ok(read("orders", "test", "")); len(got.GetPages()["edge1"].GetRequests()) != 1 {
		t.Errorf("calls that failed at a stage without logs: %v", got)
	}
	fails("orders", "prod", "9xx", "Invalid status")
	got := ok(read("orders", "prod", "5xx"))
	if asked.GetApiId() != "api0000001" || asked.GetStatus() != "5xx" || got.GetApiId() != "api0000001" ||
		got.GetPages()["edge1"].GetNext() != 7 || got.GetUnreached()["edge2"] == "" {
		t.Errorf("asked %v, got %v", asked, got)
	}
}
