package snapshot

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/usage"
	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindUsagePlan = "usageplan"

func usagePlanResourceName(id string) string { return kindUsagePlan + "/" + id }

// updateUsagePlanResource publishes the limits of a usage plan to edges. It also republishes the plan's API keys, because
// their allowances depend on the plan's quota, and they must be withdrawn when the plan is deleted.
func (b *Builder) updateUsagePlanResource(v *state.View, k state.Key, r *statev1.Record) {
	name := usagePlanResourceName(k.ID)
	was := b.Resource(name)
	if m := r.GetUsagePlan(); m == nil {
		b.SetResource(name, "", nil)
	} else {
		b.SetResource(name, "", &edgev1.UsagePlan{
			Id: k.ID, Account: k.Account, Region: k.Region, ApiStages: m.GetApiStages(), Throttle: m.GetThrottle(), Quota: m.GetQuota(),
		})
	}
	if b.Resource(name) == was {
		return
	}
	for key := range v.List(statev1.Type_TYPE_USAGE_PLAN_KEY, k.Account, k.Region, k.ID+"/") {
		b.updateUsagePlanKeyResource(v, state.KeyOf(key.GetKey()))
	}
}

// updateUsagePlanKeyResource publishes one API key of a usage plan to edges, unless the key is disabled. Edges identify
// the API key by its hash. k identifies the record that links the API key to the plan.
func (b *Builder) updateUsagePlanKeyResource(v *state.View, k state.Key) {
	planID, id, _ := strings.Cut(k.ID, "/")
	name := usagePlanResourceName(planID) + "/key/" + id
	key := v.Get(state.Key{Type: statev1.Type_TYPE_API_KEY, Account: k.Account, Region: k.Region, ID: id}).GetApiKey()
	plan := v.Get(state.Key{Type: statev1.Type_TYPE_USAGE_PLAN, Account: k.Account, Region: k.Region, ID: planID})
	if v.Get(k) == nil || plan == nil || !key.GetKey().GetEnabled() {
		b.SetResource(name, "", nil)
		return
	}
	counted := v.Get(state.Key{Type: statev1.Type_TYPE_USAGE, Account: k.Account, Region: k.Region, ID: k.ID}).GetUsage()
	b.SetResource(name, "", &edgev1.UsagePlanKey{
		UsagePlanId: planID, Id: id, Account: k.Account, Region: k.Region, ValueHash: key.GetValueHash(),
		QuotaUse: usage.Record{Usage: counted, Quota: plan.GetUsagePlan().GetQuota()}.Use(),
	})
}

// usagePlanLinksOfKey returns the keys of the records that link an API key to its usage plans.
func usagePlanLinksOfKey(v *state.View, apiKey state.Key) []state.Key {
	var out []state.Key
	for plan := range v.List(statev1.Type_TYPE_USAGE_PLAN, apiKey.Account, apiKey.Region, "") {
		k := state.Key{
			Type:    statev1.Type_TYPE_USAGE_PLAN_KEY,
			Account: apiKey.Account,
			Region:  apiKey.Region,
			ID:      plan.GetKey().GetId() + "/" + apiKey.ID,
		}
		if v.Get(k) != nil {
			out = append(out, k)
		}
	}
	return out
}
