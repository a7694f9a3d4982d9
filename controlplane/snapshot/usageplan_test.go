package snapshot

import (
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func usagePlan(id string, limit int32) *statev1.Record {
	return &statev1.Record{Key: key(statev1.Type_TYPE_USAGE_PLAN, id), Value: &statev1.Record_UsagePlan{UsagePlan: &apigatewayv1.UsagePlan{
		Id: new(id), Quota: &apigatewayv1.QuotaSettings{Limit: new(limit), Period: new("DAY")},
	}}}
}

func apiKey(id, hash string, enabled bool) *statev1.Record {
	return &statev1.Record{Key: key(statev1.Type_TYPE_API_KEY, id), Value: &statev1.Record_ApiKey{ApiKey: &statev1.ApiKey{
		Key: &apigatewayv1.ApiKey{Id: new(id), Enabled: new(enabled)}, Sealed: &statev1.Sealed{KeyId: "k", Box: []byte("sealed")}, ValueHash: []byte(hash),
	}}}
}

func planKey(plan, id string) *statev1.Record {
	return &statev1.Record{Key: key(statev1.Type_TYPE_USAGE_PLAN_KEY, plan+"/"+id), Value: &statev1.Record_UsagePlanKey{UsagePlanKey: &statev1.UsagePlanKey{Type: "API_KEY"}}}
}

func TestKeysFollowTheirPlans(t *testing.T) {
	f := newFeed(t)
	f.update()
	f.step("", puts(apiKey("k1", "one", true)))
	f.step("usageplan/p1 usageplan/p1/key/k1", puts(usagePlan("p1", 10), planKey("p1", "k1")))
	expect(f, "usageplan/p1/key/k1", &edgev1.UsagePlanKey{}, &edgev1.UsagePlanKey{
		UsagePlanId: "p1", Id: "k1", Account: account, Region: region, ValueHash: []byte("one"),
	})
	f.step("usageplan/p1", puts(usagePlan("p1", 20)))
	f.step("-usageplan/p1/key/k1", puts(apiKey("k1", "one", false)))
	f.step("usageplan/p1/key/k1", puts(apiKey("k1", "one", true)))
	f.step("-usageplan/p1 -usageplan/p1/key/k1", nil, key(statev1.Type_TYPE_USAGE_PLAN, "p1"))
}
