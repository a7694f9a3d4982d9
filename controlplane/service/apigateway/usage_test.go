package apigateway

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/quota"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// Each report from an edge is counted once, even if it is repeated, and edges learn when a quota is used
// up.
func TestRecordUsage(t *testing.T) {
	a := newTestAPI(t)
	plan, key := a.plan("p").GetId(), a.key("k", secretValue).GetId()
	if err := a.join(plan, key); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	cfg := service.Config{Cluster: a.cluster, Now: func() time.Time { return now }}
	today := quota.DayOf(now)
	report := func(edge, run string, sequence uint64, key string, count int64) *clusterv1.EdgeUsage {
		return &clusterv1.EdgeUsage{Edge: edge, Usage: &edgev1.Usage{Run: run, Sequence: sequence, Calls: []*edgev1.Calls{
			{UsagePlanId: plan, KeyId: key, Day: today, Count: count},
		}}}
	}
	used := func() int64 {
		u := a.cluster.Store.View().Find(statev1.Type_TYPE_USAGE, "", plan+"/"+key).GetUsage()
		if len(u.GetDays()) == 0 {
			return 0
		}
		return u.GetDays()[0].GetUsed()
	}
	for _, c := range []struct {
		name    string
		reports []*clusterv1.EdgeUsage
		want    int64
	}{
		{"two edges", []*clusterv1.EdgeUsage{report("e1", "a", 1, key, 10), report("e2", "b", 1, key, 5)}, 15},
		{"repeated", []*clusterv1.EdgeUsage{report("e1", "a", 1, key, 10)}, 15},
		{"the next, twice", []*clusterv1.EdgeUsage{report("e1", "a", 2, key, 1), report("e1", "a", 2, key, 1)}, 16},
		{"after a restart", []*clusterv1.EdgeUsage{report("e1", "c", 1, key, 1)}, 17},
		{"a key that is not in the plan", []*clusterv1.EdgeUsage{report("e1", "c", 2, "gone", 1)}, 17},
		{"nonsense", []*clusterv1.EdgeUsage{report("e1", "c", 3, key, -5), report("e1", "c", 4, key, math.MaxInt64), report("", "", 1, key, 5)}, 17},
	} {
		if err := RecordUsage(a.ctx, cfg, c.reports); err != nil {
			t.Fatal(err)
		}
		if got := used(); got != c.want {
			t.Errorf("%s: %d calls are recorded, want %d", c.name, got, c.want)
		}
	}

	second := a.key("l", "another "+secretValue).GetId()
	if err := a.join(plan, second); err != nil {
		t.Fatal(err)
	}
	if err := RecordUsage(a.ctx, cfg, []*clusterv1.EdgeUsage{report("e1", "c", 9, second, 3)}); err != nil {
		t.Fatal(err)
	}
	date, seen := now.UTC().Format(time.DateOnly), map[string]int64{}
	for req := (&apigatewayv1.GetUsageRequest{UsagePlanId: plan, StartDate: &date, EndDate: &date, Limit: new(int32(1))}); ; {
		page := must(a.GetUsage(a.ctx, req))(t)
		if len(page.GetValues()) != 1 {
			t.Fatalf("a page of one key has %v", page)
		}
		for id, days := range page.GetValues() {
			seen[id] = days.GetDays()[0].GetCounts()[0]
		}
		if req.Position = page.Position; req.Position == nil {
			break
		}
	}
	if len(seen) != 2 || seen[key] != 17 || seen[second] != 3 {
		t.Errorf("the pages have %v", seen)
	}

	if err := ClearUsage(a.ctx, cfg); err != nil {
		t.Fatal(err)
	}
	for r := range a.cluster.Store.View().All(statev1.Type_TYPE_USAGE) {
		if r.GetKey().GetAccount() == "" {
			t.Errorf("%v is kept, and there is no such edge", r.GetKey())
		}
	}
	if used() != 17 {
		t.Error("the usage of today was deleted")
	}
	now = now.AddDate(0, 0, 91)
	if err := ClearUsage(a.ctx, cfg); err != nil {
		t.Fatal(err)
	}
	if used() != 0 {
		t.Error("the usage of 91 days ago is kept")
	}
}

// The remainder of a day's quota can be set, and later changes to the plan do not affect it.
func TestUsage(t *testing.T) {
	a := newTestAPI(t)
	plan, key := a.plan("p").GetId(), a.key("k", secretValue).GetId()
	if err := a.join(plan, key); err != nil {
		t.Fatal(err)
	}
	now := time.Now().UTC()
	get := func(keyID *string, from, to time.Time) (*apigatewayv1.Usage, error) {
		return a.GetUsage(a.ctx, &apigatewayv1.GetUsageRequest{UsagePlanId: plan, KeyId: keyID, StartDate: new(from.Format(time.DateOnly)), EndDate: new(to.Format(time.DateOnly))})
	}
	if u := must(get(nil, now, now))(t); len(u.GetValues()) > 0 {
		t.Errorf("usage %v before any", u)
	}
	set := func(keyID, op string) (*apigatewayv1.Usage, error) {
		return a.UpdateUsage(a.ctx, &apigatewayv1.UpdateUsageRequest{UsagePlanId: plan, KeyId: keyID, PatchOperations: ops(op)})
	}
	_, err := set("nothing", "replace /remaining 1")
	servicetest.WantError(t, err, apierr.KindNotFound, "Invalid API Key content specified")
	_, err = set(key, "replace /used 1")
	servicetest.WantError(t, err, apierr.KindInvalid, "Invalid patch path  '/used' specified for op 'replace'. Must be one of: [/remaining]")
	set2 := must(set(key, "replace /remaining 200"))(t)
	if _, err := a.UpdateUsagePlan(a.ctx, &apigatewayv1.UpdateUsagePlanRequest{UsagePlanId: plan, PatchOperations: ops("replace /quota/limit 5000")}); err != nil {
		t.Fatal(err)
	}
	// Midnight may have passed in the meantime. The last day with an entry is the day of the call.
	day := must(time.Parse(time.DateOnly, set2.GetStartDate()))(t)
	days := must(get(&key, day.AddDate(0, 0, -1), day))(t).GetValues()[key].GetDays()
	if len(days) != 2 || !slices.Equal(days[0].GetCounts(), []int64{0, 5000}) || !slices.Equal(days[1].GetCounts(), []int64{0, 200}) {
		t.Errorf("days %v", days)
	}
	_, err = get(new("nothing"), now, now)
	servicetest.WantError(t, err, apierr.KindNotFound, "Invalid Key identifier specified")
	_, err = get(nil, now, now.AddDate(0, 0, -1))
	servicetest.WantError(t, err, apierr.KindInvalid, "Usage end date must be after start date")
	_, err = get(nil, now.AddDate(0, 0, -91), now)
	servicetest.WantError(t, err, apierr.KindInvalid, "Usage date range cannot exceed 90 days")
}
